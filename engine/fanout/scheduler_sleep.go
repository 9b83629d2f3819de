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
	// flushesPerDelay divides a delay into beats, on which its batches fall due together.
	// Waking a loop costs as much as three writes. With 16, batches leave 3 % early on
	// average, and a delay of 250 ms takes at most 65 wake-ups a second.
	flushesPerDelay = 16
	// minFlushInterval is the shortest beat. Below it the timers' own resolution does as much.
	minFlushInterval = 2 * loop.TimerTick
)

// flushInterval returns the beat of a delay, or 0 if it is too short to have one.
func flushInterval(millis uint16) time.Duration {
	interval := (time.Duration(millis)*time.Millisecond - timerSlack) / flushesPerDelay
	if interval < minFlushInterval {
		return 0
	}
	return interval
}

// lastFlush returns the last beat that is not after t.
func (sc *scheduler) lastFlush(t time.Time, interval time.Duration) time.Time {
	if interval == 0 {
		return t
	}
	return t.Add(-(t.Sub(sc.lp.Began()) % interval))
}

// doze is the state of a set that is not rung for routine entries, because all its groups
// have a delay, and it reads the log at its next beat anyway.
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
	// skipped is the time from the loop's beginning to the first ring that was left out,
	// plus one, or 0.
	skipped atomic.Int64
}

// countDelays adds the delays of a new group's subscriptions, or with -1 removes them.
func (sc *scheduler) countDelays(g *Group, n int) {
	d := &sc.sleep
	for _, sub := range g.subs {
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

// sleepUntilFlush lets routine entries wait for the next beat, if there is one.
func (sc *scheduler) sleepUntilFlush(now time.Time) {
	d := &sc.sleep
	interval := flushInterval(d.shortest)
	if interval == 0 || d.on.Load() {
		return
	}
	sc.lp.Schedule(&d.timer, sc.lastFlush(now, interval).Add(interval))
	d.on.Store(true)
}

// wakeUp ends a doze early. The flag is cleared before the turn that reads the log, so no
// entry is missed.
func (sc *scheduler) wakeUp() {
	if sc.sleep.on.Swap(false) {
		sc.lp.Cancel(&sc.sleep.timer)
		sc.lp.Ring()
	}
}

// skipsWake reports whether the set will find a routine entry in time without a ring. Any
// goroutine, after the append.
func (d *flushSleep) skipsWake(lp *loop.Loop) bool {
	if !d.on.Load() {
		return false
	}
	if d.skipped.Load() == 0 {
		d.skipped.CompareAndSwap(0, int64(lp.Now().Sub(lp.Began()))+1)
	}
	return true
}

// appendedBy returns the time from which the delays of the next entries count. A later skip
// is taken only when the entries of the earlier one are matched. Otherwise the time would
// stand still on a loop that stays behind, and soon no batch would wait.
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
