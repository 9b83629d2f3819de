package client

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Covers R3322.
func TestClockJumpEndsOnlyOurOwnBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(step time.Duration, failure error, want time.Duration) {
			t.Helper()
			var offset atomic.Int64
			r := &Relay{HTTP: new(http.Client), ClockOffset: func() time.Duration { return time.Duration(offset.Add(int64(step))) }}
			begun := time.Now()
			err := r.BackOff(t.Context(), failure, func(ctx context.Context, _ error) error { return Pause(ctx, time.Minute) })
			if took := time.Since(begun); err != nil || took != want {
				t.Errorf("%v after %v, want %v", err, took, want)
			}
		}
		f(time.Hour, ErrEnded, time.Second)
		f(time.Second, ErrEnded, time.Minute)
		f(time.Hour, WithAskedWait(ErrEnded, 60_000), time.Minute)
	})
}
