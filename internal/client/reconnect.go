package client

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// Backoff chooses the waits between attempts. One goroutine uses it.
type Backoff = transport.Backoff

// stable is how long a connection must last to reset the back-off.
const stable = time.Minute

// SinkError marks an error of a client's output, which no reconnect can cure.
type SinkError struct{ Err error }

// Error implements error.
func (e SinkError) Error() string { return e.Err.Error() }

// Unwrap returns the output's error.
func (e SinkError) Unwrap() error { return e.Err }

// SinkFailed reports whether err is a SinkError.
func SinkFailed(err error) bool {
	_, ok := errors.AsType[SinkError](err)
	return ok
}

// NoticeKind says what a client's notice is about. Each client numbers its own
// kinds after Lost.
type NoticeKind uint8

// The kinds that a Reconnector reports.
const (
	// Unreachable: an attempt failed. It is repeated only if the reason changes.
	Unreachable NoticeKind = iota + 1
	// Lost: an established connection ended.
	Lost
)

// OutageText returns the text of an Unreachable or Lost notice.
func OutageText(kind NoticeKind, reason string) string {
	if kind == Lost {
		return "connection lost: " + reason + "; connecting again"
	}
	return "no connection: " + reason + "; trying again"
}

// Reconnector reports outages and paces the attempts of a client that
// reconnects for ever. One goroutine uses it.
type Reconnector struct {
	Backoff
	// Retry is the shortest wait, as an event stream's retry field sets it.
	Retry time.Duration

	report func(kind NoticeKind, reason string)
	pause  func(context.Context, time.Duration) error
	since  time.Time // start of the connection, zero without one
	reason string    // last reported, "" while connected
}

// NewReconnector returns a Reconnector that waits with pause: up to 1 s at
// first, up to 30 s at last. It calls report when a connection is lost, and
// when an attempt fails for a new reason.
func NewReconnector(pause func(context.Context, time.Duration) error, report func(kind NoticeKind, reason string)) *Reconnector {
	return &Reconnector{Backoff: Backoff{First: time.Second, Longest: 30 * time.Second}, pause: pause, report: report}
}

// Connected records a connection and reports whether it ends an outage.
func (r *Reconnector) Connected() bool {
	down := r.reason != ""
	r.since, r.reason = time.Now(), ""
	return down
}

// Wait reports a failure and waits for the next attempt. The error is that of
// ctx.
func (r *Reconnector) Wait(ctx context.Context, failure error) error {
	kind := Lost
	if r.since.IsZero() {
		kind = Unreachable
	} else if time.Since(r.since) >= stable {
		r.Reset()
	}
	r.since = time.Time{}
	if reason := Clean(failure.Error()); reason != r.reason {
		r.reason = reason
		r.report(kind, reason)
	}
	return r.pause(ctx, r.Next(max(r.Retry, AskedWait(failure))))
}

// ErrDone ends Run because everything wanted has arrived.
var ErrDone = errors.New("done")

// Run calls attempt, which serves one connection and never returns nil, again
// and again. It returns nil after ErrDone or the end of ctx, and the error if
// that is a SinkError or final.
func (r *Reconnector) Run(ctx context.Context, attempt func(context.Context) error, final func(error) bool) error {
	for {
		switch err := attempt(ctx); {
		case SinkFailed(err), final(err):
			return err
		case errors.Is(err, ErrDone), ctx.Err() != nil, r.Wait(ctx, err) != nil:
			return nil
		}
	}
}
