package cmdline

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// orphanInterval is how often a command checks whether its caller is still there.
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
		go watchCaller(ctx, out, cancel)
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

// watchCaller calls gone once the parent has ended and nobody reads out.
func watchCaller(ctx context.Context, out *os.File, gone func()) {
	ticker := time.NewTicker(orphanInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if platform.ReaderGone(out) && platform.ParentEnded() {
				gone()
			}
		}
	}
}
