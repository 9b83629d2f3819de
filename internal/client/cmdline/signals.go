package cmdline

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// UntilSignal returns a context that the first SIGINT or SIGTERM cancels. A
// second signal ends the process, in case the output is blocked. Outside tests
// it also makes writes to a closed pipe fail instead of ending the process.
func (e *Env) UntilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	e.SurviveClosedStdout()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// SurviveClosedStdout makes a write to a closed standard output fail with EPIPE
// instead of ending the process.
func (e *Env) SurviveClosedStdout() {
	if e.Exits {
		signal.Ignore(syscall.SIGPIPE)
	}
}

// flushTimeout is the time allowed, after the first signal, for sending the
// lines already read.
const flushTimeout = 5 * time.Second

// EmitSignalsHelp describes [CatchEmitSignals].
const EmitSignalsHelp = `The first SIGINT or SIGTERM stops reading and allows 5 s to send what was read. A
second one exits at once.`

// CatchEmitSignals closes stop on the first SIGINT or SIGTERM, and ends the
// context on the second one or some time after the first.
func CatchEmitSignals(parent context.Context) (ctx context.Context, stop <-chan struct{}, release func()) {
	ctx, cancel := context.WithCancel(parent)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	stopped, released, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		var late <-chan time.Time
		for first := true; ; {
			select {
			case <-signals:
				if !first {
					cancel()
					return
				}
				first = false
				close(stopped)
				late = time.After(flushTimeout)
			case <-late:
				cancel()
				return
			case <-released:
				return
			}
		}
	}()
	return ctx, stopped, func() {
		signal.Stop(signals)
		close(released)
		<-done
		cancel()
	}
}
