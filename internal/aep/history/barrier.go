package history

import (
	"context"
	"fmt"
	"time"
)

// maxBarriers is enough for every consumer of a node to resume at once.
const maxBarriers = 1 << 20

// Barrier calls done once the sink has everything that any node acknowledged
// before this call. Errors are as for Submit.
func (j *Journal) Barrier(done func(error)) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closing {
		return ErrClosed
	}
	if len(j.barriers)+len(j.asked) >= maxBarriers {
		j.stats.Refused++
		return fmt.Errorf("%w: %d readers (fixed limit)", ErrFull, maxBarriers)
	}
	j.barriers = append(j.barriers, &waiter{deadline: time.Now().Add(j.cfg.Wait), done: done})
	j.expireIn(j.cfg.Wait)
	j.flushLocked()
	j.wakeBarriers.send()
	return nil
}

// passBarriers is the goroutine that completes barriers. All that are waiting share one request
// for the log's last batch number. Barriers that arrive during that request need a newer
// answer, and wait for the next one.
func (j *Journal) passBarriers() {
	gather := func() bool {
		j.asked, j.barriers = append(j.asked, j.barriers...), nil
		return len(j.asked) > 0 && !j.stats.Restoring
	}
	for j.await(j.ctx, j.wakeBarriers, gather) {
		if !j.catchUp() {
			j.pause()
			continue
		}
		j.mu.Lock()
		calls := takeCallbacks(j.asked)
		j.asked = nil
		j.mu.Unlock()
		calls.run(nil)
	}
}

// catchUp reports whether the sink reached the log's current last number.
func (j *Journal) catchUp() (reached bool) {
	ctx, cancel := context.WithTimeout(j.ctx, j.cfg.Wait)
	defer cancel()
	resets := j.Stats().Resets
	state, err := j.cfg.Log.State(ctx)
	if err != nil {
		return false
	}
	j.await(ctx, j.wakeBarriers, func() bool {
		if j.stats.Resets != resets {
			return true
		}
		reached = !j.stats.Restoring && state.Boot == j.state.Boot && j.stats.Applied >= state.Last
		if reached {
			j.state = state
		}
		return reached
	})
	return reached
}
