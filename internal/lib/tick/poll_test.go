package tick

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPollRepeatsUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	calls := 0
	Poll(ctx, time.Millisecond, func() {
		calls++
		if calls == 1 {
			time.Sleep(5 * time.Millisecond) // missed ticks must not stop it
		}
		if calls == 3 {
			cancel()
		}
	})
	if calls < 3 {
		t.Errorf("%d calls, want 3", calls)
	}
}

func TestPollEndsBetweenTicks(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	Poll(ctx, 10000*time.Hour, func() { t.Error("a call without a tick") })
}

func TestPollFollowsTheClockOfABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 1010*time.Millisecond)
		defer cancel()
		calls := 0
		Poll(ctx, 50*time.Millisecond, func() { calls++ })
		if calls != 20 {
			t.Errorf("%d calls in a second, want 20", calls)
		}
	})
}

// Covers R809: in a busy runtime, a goroutine that waits on a descriptor gets its turn late.
func TestPollKeepsUpInABusyProcess(t *testing.T) {
	const interval, ticks = 25 * time.Millisecond, 40
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var polls atomic.Int64
	running.Go(func() { Poll(ctx, interval, func() { polls.Add(1) }) })
	for range 8 {
		work := make(chan struct{})
		running.Go(func() {
			defer close(work)
			for ctx.Err() == nil {
				work <- struct{}{}
			}
		})
		running.Go(func() {
			for range work {
				continue
			}
		})
	}
	calls := 0
	Every(interval, ctx.Done(), func() {
		calls++
		if calls == ticks {
			cancel()
		}
	})
	running.Wait()
	if got := polls.Load(); got < ticks*2/3 {
		t.Errorf("%d polls during %d ticks", got, ticks)
	}
}
