package main

import (
	"context"
	"os/signal"
	"syscall"
)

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
