package cmdline

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// orphanInterval is how often a command checks whether its caller or reader is still there.
const orphanInterval = 250 * time.Millisecond

// UntilAbandoned returns a context that ends once nobody waits for the command's
// result: its terminal has closed, or its parent has ended and nobody reads its
// output. A command that was detached on purpose, with nohup or with its output in a
// file, goes on (R2547).
func (e *Env) UntilAbandoned(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if !e.Exits { // the process is not the command's own
		return ctx, cancel
	}
	if out, ok := e.Stdout.(*os.File); ok {
		go cancelWhen(ctx, cancel, func() bool { return platform.ReaderGone(out) && platform.ParentEnded() })
	}
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, cancel
	}
	// Unlike SIGTERM, a second SIGHUP does not cut the cleanup short: a terminal and its
	// shell each send one.
	hangup, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	return hangup, func() {
		stop()
		cancel()
	}
}

// UntilReaderGone returns a context that ends once nobody reads standard output. A
// command that waits for events would otherwise notice that only at its next write,
// which may never come (R2436). Output that is still buffered fails to flush, so a
// cursor that is saved only after a flush does not pass it.
func (e *Env) UntilReaderGone(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if stdout, ok := e.Stdout.(*os.File); ok && !platform.IsFIFO(stdout) {
		go cancelWhen(ctx, cancel, func() bool { return platform.ReaderGone(stdout) })
	}
	return ctx, cancel
}

// cancelWhen polls gone until ctx ends, and calls cancel once it reports true.
func cancelWhen(ctx context.Context, cancel context.CancelFunc, gone func() bool) {
	ticker := time.NewTicker(orphanInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if gone() {
				cancel()
			}
		}
	}
}
