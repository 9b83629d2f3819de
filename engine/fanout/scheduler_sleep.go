package fanout

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// flushesPerDelay divides the delay that a subscriber allows into intervals, at whose ends
	// (flush times) delayed batches are written. Their timers are rounded down to a flush time,
	// so that many batches share one wake-up, which costs as much as three writes. With 16,
	// batches leave 3 % early on average, and a delay of 250 ms takes at most 65 wake-ups a
	// second.
	flushesPerDelay = 16
	// minFlushInterval is the shortest flush interval. Below it, the resolution of the loop's
	// timers already groups the batches as well.
	minFlushInterval = 2 * loop.TimerTick
)

// flushInterval returns the time between flushes for a delay of millis, or 0 if the delay is
// too short to be divided.
func flushInterval(millis uint16) time.Duration {
	interval := (time.Duration(millis)*time.Millisecond - timerSlack) / flushesPerDelay
	if interval < minFlushInterval {
		return 0
	}
	return interval
}

// lastFlush rounds t down to a flush time. Those are the multiples of interval since the loop
// started.
func (sc *scheduler) lastFlush(t time.Time, interval time.Duration) time.Time {
	if interval == 0 {
		return t
	}
	return t.Add(-(t.Sub(sc.lp.Began()) % interval))
}

// flushSleep lets a loop sleep until its next flush, one of the regular times at which delayed
// batches are written. If every subscriber allows a delay, non-urgent entries do not wake the
// loop. It reads them at its next flush, when its batches' timers fire anyway.
type flushSleep struct {
	// Owned by the loop.
	timer    loop.Timer
	delays   map[uint16]int // how many subscriptions of groups have each DelayMillis
	shortest uint16         // of delays
	// The entries before lateUntil may have been in the log since lateSince.
	lateSince time.Time
	lateUntil stream.Pos

	// Atomic.
	on atomic.Bool
	// skipped is when an appended entry first refrained from waking the sleeping loop, in
	// nanoseconds since the loop started, plus one. It is 0 if no wake-up was skipped.
	skipped atomic.Int64
}

// countDelays updates the count of subscriptions for each allowed delay: n is 1 for a new
// group, and -1 for a removed one. A new shortest delay wakes the loop, because the time until
// which it meant to sleep may now be too late.
func (sc *scheduler) countDelays(g *Group, n int) {
	d := &sc.sleep
	for _, sub := range g.subs {
		if sub.AdaptiveDelay {
			sc.prompt.subs += n
		}
		millis := sub.DelayMillis
		d.delays[millis] += n
		switch {
		case d.delays[millis] == 0:
			delete(d.delays, millis)
			if millis == d.shortest && len(d.delays) > 0 {
				d.shortest = slices.Min(slices.Collect(maps.Keys(d.delays)))
			}
		case millis < d.shortest || (len(d.delays) == 1 && millis != d.shortest):
			d.shortest = millis
			sc.wakeUp()
		}
	}
}

// sleepUntilFlush stops routine entries from waking the loop before its next flush. It does
// nothing if some subscription's delay is too short for that, or may now be shortened too far.
func (sc *scheduler) sleepUntilFlush(step *step) {
	d := &sc.sleep
	interval := flushInterval(d.shortest)
	if interval == 0 || d.on.Load() {
		return
	}
	if sc.prompt.subs > 0 {
		interval = flushInterval(sc.prompt.shorten(d.shortest, step))
	}
	if interval == 0 {
		if !sc.hasRoutineDue() {
			sc.prompt.spend(1, step) // staying awake has a price too, even without a write
		}
		return
	}
	sc.lp.Schedule(&d.timer, sc.lastFlush(step.began, interval).Add(interval))
	d.on.Store(true)
}

// wakeUp ends the sleep before the next flush. The flag is cleared before the turn that reads
// the log, so no entry is missed.
func (sc *scheduler) wakeUp() {
	if sc.sleep.on.Swap(false) {
		sc.lp.Cancel(&sc.sleep.timer)
		sc.lp.Wake()
	}
}

// skipsWake reports whether the loop will read a non-urgent entry in time without being woken,
// because its timer for delayed batches is set. It records the time of the first such entry,
// from which the subscribers' allowed delays count. Any goroutine may call it, after the
// append.
func (d *flushSleep) skipsWake(lp *loop.Loop) bool {
	if !d.on.Load() {
		return false
	}
	if d.skipped.Load() == 0 {
		d.skipped.CompareAndSwap(0, int64(lp.Now().Sub(lp.Began()))+1)
	}
	return true
}

// appendedBy returns the time from which the subscribers' allowed delays count for the entries
// from cursor on. That is now, unless they were appended while the loop slept. Then it is the
// time of the first wake-up that was skipped.
//
// That time applies only to the entries that were in the log when it was picked up, and the
// next one is picked up once those are matched. Otherwise a loop that stays behind would use
// one old time forever, and soon every batch would be due at once.
func (sc *scheduler) appendedBy(now time.Time, cursor stream.Pos) time.Time {
	d := &sc.sleep
	if cursor >= d.lateUntil && d.skipped.Load() != 0 {
		d.lateSince = sc.lp.Began().Add(time.Duration(d.skipped.Swap(0) - 1))
		d.lateUntil = sc.log.Next()
	}
	if cursor < d.lateUntil {
		return d.lateSince
	}
	return now
}
