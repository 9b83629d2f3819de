package netloop

import (
	"fmt"
	"time"
)

// An event loop counts as dead if, during livenessChecks checks in a row, it neither rests
// nor finishes a turn. A healthy turn takes a millisecond, so this leaves a wide margin.
// Counting checks instead of elapsed time keeps a suspended process from looking hung.
const (
	livenessEvery  = time.Second
	livenessChecks = 10
)

// Probe brings a loop's loop.Loop.LastTurn up to date, unless the loop hangs. It wakes the
// loop only if that has worked since its last turn, or has work waiting. Any goroutine but
// a loop.
func (s *Server) Probe(loopID int) { s.reactors[loopID].probe() }

// probe wakes the loop, unless it rests, and reports whether it does.
//
// Waking a loop is expensive in an idle process. The loop goes back to sleep in a system
// call, and Go's monitor thread then wakes about 60 times in 10 ms before it takes the
// loop's processor away.
func (r *reactor) probe() (rests bool) {
	if !r.rests() {
		r.loop.Wake()
		return false
	}
	r.loop.NoteResting()
	return true
}

// rests reports whether the loop has nothing to hang in or to hang before (NETLOOP-5): the
// last thing that it did was to finish a turn, and neither a turn nor input waits for it.
// Work that arrives during the call is found by the next one.
func (r *reactor) rests() bool {
	return r.turnedAfter.Load() == r.meter.events.Load() && !r.loop.TurnScheduled() && !r.mayHaveInput()
}

// checkLiveness detects hung or dead loops, which gnet does not report in client mode.
func (s *Server) checkLiveness() {
	const unknown = -1
	timer := time.NewTimer(untilMultiple(s.checkEvery))
	defer timer.Stop()
	turns := make([]int64, len(s.reactors))
	missed := make([]int, len(s.reactors))
	for i := range turns {
		turns[i] = unknown
	}
	for {
		select {
		case <-s.quit:
			return
		case <-timer.C:
			timer.Reset(untilMultiple(s.checkEvery))
		}
		for i, r := range s.reactors {
			now := r.loop.Turns()
			switch {
			case r.probe():
				turns[i], missed[i] = unknown, 0
			case now != turns[i]:
				turns[i], missed[i] = now, 0
			default:
				missed[i]++
			}
			if missed[i] >= s.deadChecks {
				s.fail(fmt.Errorf("%w: loop %d made no progress in %d checks, %v apart",
					ErrLoopDied, r.loop.ID, missed[i], s.checkEvery))
				return
			}
		}
	}
}

// untilMultiple returns the time until the next multiple of interval, by the wall clock as
// it was set at the start. The relay's other periodic work is due at such times too, so
// the process wakes once for all.
func untilMultiple(interval time.Duration) time.Duration {
	now := meterOrigin.Add(time.Since(meterOrigin))
	return interval - now.Sub(now.Truncate(interval))
}
