package tick

import (
	"bytes"
	"context"
	"crypto/sha512"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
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
func TestPollWaitsOnNoDescriptorInABusyProcess(t *testing.T) {
	const interval = 25 * time.Millisecond
	const steps = 20 // so many that Poll must renew its busy state

	// Hashing this takes 3 to 10 ms: enough to make a process busy, and little enough to leave a wait.
	work := make([]byte, 4<<20)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	var polls atomic.Int64
	running.Go(func() {
		Poll(ctx, interval, func() {
			sha512.Sum512(work)
			polls.Add(1)
		})
	})

	buffer := make([]byte, 64<<10)
	poll.Until(t, "Poll has taken all its steps", func() bool {
		stacks := buffer[:runtime.Stack(buffer, true)]
		if bytes.Contains(stacks, []byte("[IO wait")) {
			t.Fatalf("after %d steps, Poll waits on a descriptor:\n%s", polls.Load(), stacks)
		}
		return polls.Load() >= steps
	})
}
