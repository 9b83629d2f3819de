package cmdline

import (
	"context"
	"os/signal"
	"syscall"
	"time"
)

// RunUntilStopped declares that a signal is the normal end of the command, which
// therefore chooses its own exit code (R2436). Call it before catching signals.
func RunUntilStopped(ctx context.Context) {
	if in := interruptionOf(ctx); in != nil {
		in.stop()
	}
}

// CatchSignal returns a context that the first SIGINT or SIGTERM cancels, so that
// the command can clean up. A second signal ends the process, in case the output
// is blocked.
func CatchSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	in := interruptionOf(ctx)
	if in == nil {
		ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
		context.AfterFunc(ctx, stop)
		return ctx, stop
	}
	ctx, cancel := context.WithCancel(ctx)
	release := in.catch(cancel)
	return ctx, func() {
		release()
		cancel()
	}
}

// UntilSignal is [CatchSignal] after [Env.SurviveClosedStdout].
func (e *Env) UntilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	e.SurviveClosedStdout()
	ctx, stop := CatchSignal(ctx)
	return ctx, e.NoteSignal(ctx, stop)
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

// InterruptedHelp says how an interrupted command ends.
const InterruptedHelp = `After SIGINT the command dies of that signal, which stops a script. After SIGTERM it
exits with 1.`

// EmitSignalsHelp describes [CatchEmitSignals].
const EmitSignalsHelp = `The first SIGINT or SIGTERM stops reading and allows 5 s to send what was read. A
second one stops at once. ` + InterruptedHelp

// CatchEmitSignals closes stop on the first SIGINT or SIGTERM, and ends the
// context on the second one or some time after the first. Outside [Env.Run] it
// catches nothing.
func CatchEmitSignals(parent context.Context) (ctx context.Context, stop <-chan struct{}, release func()) {
	ctx, cancel := context.WithCancel(parent)
	stopped := make(chan struct{})
	in := interruptionOf(ctx)
	if in == nil {
		return ctx, stopped, cancel
	}
	stopReading := func() {
		close(stopped)
		time.AfterFunc(flushTimeout, cancel)
	}
	uncatch := in.catch(stopReading, cancel)
	return ctx, stopped, func() {
		uncatch()
		cancel()
	}
}
