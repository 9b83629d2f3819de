package client

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Heartbeat is the interval that the commands ask a relay for.
const Heartbeat = 5 * time.Second

// Watchdog calls a function when a wait for the relay takes too long. Only the time
// between Begin and End counts, so slow output does not. Any goroutine may use it.
type Watchdog struct {
	onSilence func()

	mu       sync.Mutex // guards the fields below
	timer    *time.Timer
	limit    time.Duration
	deadline time.Time // zero outside a wait
	fired    bool
}

// NewWatchdog returns a watchdog that is not waiting. onSilence must not call its methods.
func NewWatchdog(limit time.Duration, onSilence func()) *Watchdog {
	return &Watchdog{limit: limit, onSilence: onSilence}
}

// Begin starts a wait, or starts it over.
func (w *Watchdog) Begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.armLocked(w.limit)
}

// End ends a wait, and reports whether this or an earlier one took too long.
func (w *Watchdog) End() (silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline = time.Time{}
	if w.timer != nil {
		w.timer.Stop()
	}
	return w.fired
}

// SetLimit starts the current wait over if the limit is a new one.
func (w *Watchdog) SetLimit(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if limit != w.limit && !w.deadline.IsZero() {
		w.armLocked(limit)
	}
	w.limit = limit
}

func (w *Watchdog) armLocked(d time.Duration) {
	w.deadline = time.Now().Add(d)
	if w.timer == nil {
		w.timer = time.AfterFunc(d, w.expire)
	} else {
		w.timer.Reset(d)
	}
}

func (w *Watchdog) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch late := time.Since(w.deadline); {
	case w.deadline.IsZero(), late < 0: // the wait has just ended
	case late > time.Second: // this process was suspended, and has yet to read its socket
		w.armLocked(time.Second)
	default:
		w.fired = true
		w.onSilence()
	}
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
		for Pause(ctx, time.Second) == nil {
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
