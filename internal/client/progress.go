package client

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// progressKey is the context key of a func(bytes int).
type progressKey struct{}

// OnProgress returns a context whose transfers call report whenever they advance, from any
// goroutine. bytes is 0 for a step such as a handshake. The functions of ctx are called too.
//
// [Relay.Do], [Observe] and [StreamBody] report progress.
func OnProgress(ctx context.Context, report func(bytes int)) context.Context {
	outer := progressOf(ctx)
	if outer == nil {
		return context.WithValue(ctx, progressKey{}, report)
	}
	return context.WithValue(ctx, progressKey{}, func(bytes int) {
		report(bytes)
		outer(bytes)
	})
}

// progressOf returns the function that takes the progress of ctx, or nil.
func progressOf(ctx context.Context) func(bytes int) {
	report, _ := ctx.Value(progressKey{}).(func(int))
	return report
}

// ReportProgress says that a transfer of ctx has advanced.
func ReportProgress(ctx context.Context, bytes int) {
	if report := progressOf(ctx); report != nil {
		report(bytes)
	}
}

// WithSilenceTimeout is like [context.WithTimeoutCause], but the time starts over whenever
// a transfer of the context advances. It does not bound a loop of retries, because a response
// with an error is progress too.
func WithSilenceTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	watch := transport.NewWatchdog(timeout, func() { cancel(cause) })
	watch.Begin()
	stop := func() {
		watch.End()
		cancel(nil)
	}
	return OnProgress(ctx, func(int) { watch.Extend() }), stop
}

const (
	// slowByte is how long a slow link, of 4 kB/s, takes for a byte.
	slowByte = time.Second / 4000
	// firstUploadTime bounds what UploadTime returns after one timeout.
	firstUploadTime = 2 * time.Minute
)

// UploadTime returns how long an upload may be silent after that many timeouts in a row. A tunnel or a
// proxy may take a whole body at once, which hides its progress. So a retry gets the time that the
// body takes on a slow link. The connection may as well be dead, so a long time is reached by doubling.
func UploadTime(bytes, timeouts int) time.Duration {
	if timeouts == 0 {
		return 0
	}
	return min(time.Duration(bytes)*slowByte, firstUploadTime<<min(timeouts-1, 10))
}
