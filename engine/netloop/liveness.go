package netloop

import (
	"fmt"
	"time"
)

// An event loop counts as dead if it finishes no turn (one pass over its timers and
// queued work) during livenessChecks checks in a row. Each check wakes it. A healthy turn
// takes a millisecond, so this leaves a wide margin. Counting checks instead of elapsed
// time keeps a suspended process from looking hung.
const (
	livenessEvery  = time.Second
	livenessChecks = 10
)

// checkLiveness detects hung or dead loops, which gnet does not report in
// client mode. It wakes each loop so that idle ones take a turn too.
func (s *Server) checkLiveness() {
	tick := time.NewTicker(s.checkEvery)
	defer tick.Stop()
	turns := make([]int64, len(s.reactors))
	missed := make([]int, len(s.reactors))
	for i := range turns {
		turns[i] = -1
	}
	for {
		select {
		case <-s.quit:
			return
		case <-tick.C:
		}
		for i, r := range s.reactors {
			now := r.loop.Turns()
			if now != turns[i] {
				turns[i], missed[i] = now, 0
			} else {
				missed[i]++
				if missed[i] >= s.deadChecks {
					s.fail(fmt.Errorf("%w: loop %d made no progress in %d checks, %v apart",
						ErrLoopDied, r.loop.ID, missed[i], s.checkEvery))
					return
				}
			}
			r.loop.Wake()
		}
	}
}
