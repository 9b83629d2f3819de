package tick

import (
	"context"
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
