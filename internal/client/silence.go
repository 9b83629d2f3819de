package client

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

// Heartbeat is the interval that the commands ask a relay for.
const Heartbeat = 5 * time.Second

// Watchdog calls a function when a wait for the relay takes too long.
type Watchdog = transport.Watchdog

// NewWatchdog is [transport.NewWatchdog].
func NewWatchdog(limit time.Duration, onSilence func()) *Watchdog {
	return transport.NewWatchdog(limit, onSilence)
}

// ErrClockJump is the cause with which a context of [Relay.UntilClockJump] ends.
var ErrClockJump = errors.New("the machine has slept, or its clock was set")

// minClockJump is well above the corrections of a synchronized clock.
const minClockJump = 5 * time.Second

// UntilClockJump returns a context that ends when the wall clock leaves the monotonic one, which
// stops during sleep. Connections are then probably dead, so it also closes the idle ones.
func (r *Relay) UntilClockJump(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	last := r.clockOffset()
	go func() {
		for Pause(ctx, tick.Until(time.Second)) == nil {
			offset := r.clockOffset()
			if (offset - last).Abs() > minClockJump {
				r.HTTP.CloseIdleConnections()
				cancel(ErrClockJump)
			}
			last = offset
		}
	}()
	return ctx, func() { cancel(nil) }
}

var processStart = time.Now()

// clockOffset returns how far the wall clock has moved ahead of the monotonic one.
func (r *Relay) clockOffset() time.Duration {
	if r.ClockOffset != nil {
		return r.ClockOffset()
	}
	now := time.Now()
	return now.Round(0).Sub(processStart) - now.Sub(processStart)
}

// BackOff calls wait for a failure. A jump of the clock ends the wait without an error,
// unless the relay has asked for it.
func (r *Relay) BackOff(ctx context.Context, failure error, wait func(context.Context, error) error) error {
	if AskedWait(failure) > 0 {
		return wait(ctx, failure)
	}
	awake, stop := r.UntilClockJump(ctx)
	defer stop()
	err := wait(awake, failure)
	if errors.Is(err, context.Canceled) && context.Cause(awake) == ErrClockJump {
		return nil
	}
	return err
}

// OrClockJump returns ErrClockJump if that is why err is a cancellation, and otherwise err.
func OrClockJump(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && context.Cause(ctx) == ErrClockJump {
		return ErrClockJump
	}
	return err
}
