package serve

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// dueKind is one of the deadlines of a connection. All share one timer.
type dueKind uint8

const (
	dueIdle  dueKind = iota // no request
	dueHead                 // head not complete
	dueBody                 // check the body's rate
	dueStall                // check the output's progress
	dueClose                // timeout of a connection that is closing or over the cap
	dueOwner                // the peer's own timer
	dueKinds
)

// instant is a compact time: the number of loop.WheelTick since the loop's creation,
// from 1. Rounding to ticks lets the deadlines of all connections share their wake-ups.
// Four bytes last six years.
type instant uint32

// noInstant is later than all others.
const noInstant = ^instant(0)

// instantAt returns the first instant that is not before t.
func (w *Worker) instantAt(t time.Time) instant {
	return max(instant((t.Sub(w.began)+loop.WheelTick-1)/loop.WheelTick), 1)
}

func (w *Worker) timeOf(t instant) time.Time {
	return w.began.Add(time.Duration(t) * loop.WheelTick)
}

const (
	// heartbeatSteps divides a heartbeat's interval into the steps at which a loop with
	// few connections sends all that are due.
	heartbeatSteps = 5
	// fewConns is the most connections for which that is done. At 25 s, a step then
	// has up to 200 heartbeats, which delay an event by less than 2 ms.
	fewConns = 1000
)

// nextHeartbeat returns when a heartbeat is due that is wanted after interval (R4561).
// The step is whole seconds and divides the interval, so only the first one is early.
func (w *Worker) nextHeartbeat(interval time.Duration) instant {
	due := w.loop.Now().Add(interval)
	step := (interval / heartbeatSteps).Truncate(time.Second)
	if step > 0 && interval%step == 0 && w.conns.Load() <= fewConns {
		due = w.began.Add(due.Sub(w.began).Truncate(step))
	}
	return w.instantAt(due)
}

// setDeadline makes k due after d. The shared timer is only moved when it would
// fire too late, so that deadlines which are set again and again cost little.
func (c *Conn) setDeadline(k dueKind, d time.Duration) {
	c.setDeadlineAt(k, c.w.instantAt(c.w.loop.Now().Add(d)))
}

func (c *Conn) setDeadlineAt(k dueKind, at instant) {
	c.due[k] = at
	if !c.timer.Scheduled() || at < c.nextDue(k) {
		c.w.loop.Schedule(&c.timer, c.w.timeOf(at))
	}
}

// shortenDeadline makes k due after d, unless it is due earlier.
func (c *Conn) shortenDeadline(k dueKind, d time.Duration) {
	if at := c.due[k]; at == 0 || c.w.instantAt(c.w.loop.Now().Add(d)) < at {
		c.setDeadline(k, d)
	}
}

// nextDue returns the earliest deadline other than k, noInstant if there is none.
func (c *Conn) nextDue(k dueKind) instant {
	next := noInstant
	for i, at := range c.due {
		if at != 0 && dueKind(i) != k {
			next = min(next, at)
		}
	}
	return next
}

func (c *Conn) clearDeadline(k dueKind) { c.due[k] = 0 }

// onTimer is the shared timer: it handles what is due and sets the timer for
// what is not.
func (c *Conn) onTimer() {
	defer c.contain()
	now := c.w.loop.Now()
	for k := range dueKinds {
		if at := c.due[k]; at != 0 && !c.w.timeOf(at).After(now) {
			c.due[k] = 0
			c.onDue(k)
			if c.phase == phaseGone {
				return
			}
		}
	}
	if next := c.nextDue(dueKinds); next != noInstant {
		c.w.loop.Schedule(&c.timer, c.w.timeOf(next))
	}
}

func (c *Conn) onDue(k dueKind) {
	switch k {
	case dueIdle:
		c.endIdle()
	case dueHead:
		c.w.stats.HeadTimeouts++
		c.refuseSlow(fmt.Sprintf("request head took longer than %v", HeadTimeout))
	case dueBody:
		c.checkBodyRate()
	case dueStall:
		c.checkStall()
	case dueClose:
		if c.phase == phaseHTTP {
			c.refuseSilent()
		} else {
			c.onCloseTimeout()
		}
	case dueOwner:
		if c.peer != nil {
			c.peer.handler.OnTimer()
			c.afterWrite()
		}
	}
}

// endIdle closes a connection without a request. One that still reads its last
// answer is not idle.
func (c *Conn) endIdle() {
	switch {
	case c.phase != phaseHTTP || c.x != nil:
	case c.unsentBytes() > 0:
		c.setDeadline(dueIdle, c.w.cfg.IdleTimeout)
	default:
		c.w.stats.IdleTimeouts++
		c.close()
	}
}

// onCloseTimeout ends a connection that did not close in time. An HTTP connection gets
// more time while its client keeps reading the response. Except during shutdown, one
// that is sending a body from Exchange.Lend is left to checkStall and its longer
// timeout, because on a slow link the kernel accepts such a body in rare, large steps.
func (c *Conn) onCloseTimeout() {
	if c.phase == phaseFlush && c.socket == nil {
		c.flush()
		if c.phase != phaseFlush {
			return
		}
		if c.sending != nil {
			progress := c.progress()
			waitsForLoans := len(c.sending.loans) > 0 && !c.w.stopping
			if progress != c.sending.flushedAt || waitsForLoans {
				c.sending.flushedAt = progress
				c.setDeadline(dueClose, FlushTimeout)
				return
			}
		}
	}
	if c.phase == phaseLinger {
		c.close()
		return
	}
	c.abort()
}

// progress tracks an output that has unsent bytes.
type progress struct {
	taken     int64 // bytes written as of the last check
	unacked   int   // bytes unacknowledged at the last check
	at        time.Time
	flushedAt int64   // Conn.progress when the flush timeout last started
	full      receipt // see noteFull

	loans []loan // in output order
}

// loan is a body that was lent: see Exchange.Lend.
type loan struct {
	end     int64 // the value of takenBytes once it is fully written
	release func()
}

// releaseLoans releases the lent bodies that are fully written.
func (p *progress) releaseLoans(taken int64) {
	n := 0
	for ; n < len(p.loans) && p.loans[n].end <= taken; n++ {
		p.loans[n].release()
	}
	p.loans = slices.Delete(p.loans, 0, n)
}

func (c *Conn) watchProgress() *progress {
	if c.sending == nil {
		c.sending = c.w.progresses.get()
	}
	return c.sending
}

func (c *Conn) dropProgress() {
	p := c.sending
	if p == nil {
		return
	}
	c.sending = nil
	p.releaseLoans(math.MaxInt64) // taken, or dropped with the output
	c.w.progresses.put(p)
}

// watchStall starts watching the output's progress.
func (c *Conn) watchStall() {
	if c.due[dueStall] != 0 {
		return
	}
	p := c.watchProgress()
	p.at = c.w.loop.Now()
	p.taken = c.takenBytes()
	p.unacked = c.tr.UnackedBytes()
	c.setDeadline(dueStall, c.retryInterval())
}

// checkStall tries a plain write and ends a connection whose peer took nothing
// for StallTimeout. One that makes any progress is kept (R424).
func (c *Conn) checkStall() {
	if c.unsentBytes() == 0 {
		c.afterWrite() // fanout has sent the rest
		return
	}
	c.setDeadline(dueStall, c.retryInterval()) // also marks the output as watched
	c.flush()
	if c.phase == phaseGone || c.unsentBytes() == 0 {
		return
	}
	now := c.w.loop.Now()
	taken, unacked := c.takenBytes(), c.tr.UnackedBytes()
	p := c.watchProgress()
	if taken != p.taken || unacked < p.unacked {
		p.at = now
	}
	p.taken, p.unacked = taken, unacked
	if now.Sub(p.at) >= c.stallTimeout() {
		c.w.stats.Stalled++
		if c.peer != nil && c.phase < phaseFlush {
			c.noteEnd("stalled")
			c.peer.handler.Stalled()
		} else {
			c.w.disconnects.Add("stalled", c.example("the client stopped reading a response"))
			c.abort()
		}
	}
}

// checkBodyRate runs at the end of each window of a body, and refuses a body that arrives
// too slowly. A client that sends a byte now and then would otherwise hold its connection,
// and its share of the memory budget, for as long as it likes. One deadline for the whole
// body would not do: it would also end a large upload on a slow link.
//
// Too few bytes are excused in two cases. While reading is paused, the relay itself holds
// the sender back (R731). In a shutdown the windows are much shorter, so any progress is
// enough.
func (c *Conn) checkBodyRate() {
	if c.x == nil || !c.inBody() || c.phase != phaseHTTP {
		return
	}
	if n := c.x.windowBytes; n < c.x.minBytes && (!c.w.stopping || n == 0) && !c.paused() {
		c.w.stats.BodyTimeouts++
		c.refuseSlow(fmt.Sprintf("request body is slower than %d bytes in %v", c.x.minBytes, c.x.window))
		return
	}
	c.x.windowBytes = 0
	if c.w.stopping { // during shutdown any progress is enough
		c.setDeadline(dueBody, stoppingHead/2)
		return
	}
	c.setDeadline(dueBody, c.x.window)
}
