package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/sluice-relay/sluice/internal/relay"
)

// catchSignals handles the relay's signals:
//
//   - The first SIGTERM or SIGINT ends the returned context (R460).
//   - The second closes Hurry; further ones change nothing.
//   - SIGHUP sends to Reload. Signals that arrive while a reload is
//     pending share that reload.
//
// Until release is called, none of these signals ends the process.
func catchSignals(parent context.Context) (ctx context.Context, ctl relay.Control, release func()) {
	ctx, cancel := context.WithCancel(parent)
	// Each kind has its own buffered channel, so that a flood of one cannot
	// displace the other.
	end := make(chan os.Signal, 2)
	hangup := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(hangup, syscall.SIGHUP)

	reload := make(chan struct{}, 1)
	hurry := make(chan struct{})
	released := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ends := 0; ; {
			select {
			case <-end:
				switch ends++; ends {
				case 1:
					cancel()
				case 2:
					close(hurry)
				}
			case <-hangup:
				select {
				case reload <- struct{}{}:
				default:
				}
			case <-released:
				return
			}
		}
	}()
	return ctx, relay.Control{Version: version(), Reload: reload, Hurry: hurry}, func() {
		signal.Stop(end)
		signal.Stop(hangup)
		close(released)
		<-done
		cancel()
	}
}

// untilSignal returns a context that the first SIGINT or SIGTERM cancels. A
// second signal ends the process, in case the output is blocked. Outside tests
// it also makes writes to a closed pipe fail instead of ending the process.
func (a *app) untilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	a.surviveClosedStdout()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// surviveClosedStdout makes a write to a closed standard output fail with EPIPE
// instead of ending the process.
func (a *app) surviveClosedStdout() {
	if a.exits {
		signal.Ignore(syscall.SIGPIPE)
	}
}
