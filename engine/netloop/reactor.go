package netloop

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// reactor is one event loop with the loop.Loop that runs on it.
type reactor struct {
	// Immutable after construction.
	srv  *Server
	loop *loop.Loop

	reactorDriver

	// Owned by the loop.
	meter       meter
	wokenAt     time.Duration // meter.Busy when a read first found a turn scheduled; else 0
	notifying   []*conn       // taken from writable, being handled
	notifyingAt int
	toClose     []*conn           // to be closed, each at most once
	reasons     map[*conn]error   // errors for OnClose; none for an orderly close
	windows     map[*conn]*window // of the streams that have outgrown the fixed buffer
	scratch     []byte            // for input that nobody reads

	// Guarded by mu.
	mu       sync.Mutex
	writable []*conn // once for each arming: events are one-shot

	// Atomic.
	conns       atomic.Int64 // including pending registrations
	turnedAfter atomic.Int64 // meter.events when the last turn ended
}

const (
	// closeStride is how many connections are closed between clock checks.
	closeStride = 8
	// A turn serves leastWritable sockets that have become writable, unless it is then late by
	// writableOverrun: one socket may take megabytes. Stopping at the deadline itself made a
	// large event end about a tenth later, for the sake of a few milliseconds.
	leastWritable   = 8
	writableOverrun = loop.PassBudget
	// keptList is the largest capacity that an emptied list keeps for reuse. A larger
	// one is freed, so that one burst does not hold memory for good.
	keptList = 1024
	// scratchBytes is the size of a loop's buffer for discarded input.
	scratchBytes = 16 << 10
)

// run runs one turn after the loop was woken. Loop only.
func (r *reactor) run() {
	r.meter.enter()
	defer r.meter.leave()
	r.turn()
	r.closeSoon() // connections marked after Drain ran
	r.wokenAt = 0
	r.turnedAfter.Store(r.meter.events.Load())
}

// turnIsOverdue is called after a read. It reports whether a scheduled turn has waited
// behind reads for loop.PassBudget, in which case the caller runs the turn at once. Loop
// only.
//
// One poll can report thousands of sockets. With only one turn for each poll, a busy
// loop would spend its time receiving events, and deliver them later and later. When
// reads and turns alternate, input waits in the kernel instead. That also makes reading
// cheaper, because each read then returns more.
func (r *reactor) turnIsOverdue() bool {
	if !r.loop.TurnScheduled() {
		return false
	}
	if r.wokenAt == 0 {
		r.wokenAt = r.meter.Busy
	}
	return r.meter.Busy-r.wokenAt >= loop.PassBudget
}

func (r *reactor) turn() {
	defer r.loop.Recover()
	r.loop.Turn()
}

// noteWritable notes that c is writable. Any goroutine.
func (r *reactor) noteWritable(c *conn) {
	r.mu.Lock()
	r.writable = append(r.writable, c)
	r.mu.Unlock()
	r.loop.Wake()
}

// Drain implements loop.Drainer. It delivers writability events and schedules
// pending closes.
func (r *reactor) Drain(deadline time.Time) (more bool) {
	r.closeSoon()
	for n := 1; r.nextWritable(); n++ {
		late := r.loop.Now().Sub(deadline)
		enough := late >= 0 && n >= leastWritable
		if enough || late >= writableOverrun {
			return true // r.writable may hold more, whose wake-up this turn has used
		}
	}
	return false
}

// nextWritable passes on one event and reports whether there was one.
func (r *reactor) nextWritable() bool {
	if r.notifyingAt == len(r.notifying) {
		r.notifyingAt = 0
		spent := r.notifying[:0]
		if cap(spent) > keptList {
			spent = nil
		}
		r.mu.Lock()
		r.notifying, r.writable = r.writable, spent
		r.mu.Unlock()
		if len(r.notifying) == 0 {
			return false
		}
	}
	c := r.notifying[r.notifyingAt]
	r.notifying[r.notifyingAt] = nil
	r.notifyingAt++
	c.becameWritable()
	return true
}

// closeSome closes marked connections for about one PassBudget. Loop only.
func (r *reactor) closeSome() {
	r.meter.enter()
	defer r.meter.leave()
	deadline := r.loop.Now().Add(loop.PassBudget)
	for n := 1; len(r.toClose) > 0; n++ {
		r.closeNext()
		if n%closeStride == 0 && len(r.toClose) > 0 && !r.loop.Now().Before(deadline) {
			r.loop.Wake() // let the sockets run first
			break
		}
	}
}

func (r *reactor) closeNext() {
	last := len(r.toClose) - 1
	c := r.toClose[last]
	r.toClose[last] = nil
	r.toClose = r.toClose[:last]
	if last == 0 && cap(r.toClose) > keptList {
		r.toClose = nil
	}
	if !c.closed {
		c.closeNow()
	}
}

// discardBuffer returns the loop's buffer for input that nobody reads.
func (r *reactor) discardBuffer() []byte {
	if r.scratch == nil {
		r.scratch = make([]byte, scratchBytes)
	}
	return r.scratch
}
