package cmdline

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// repeatWindow is the time in which several signals count as one. GNU timeout
	// signals its child and then its process group, so the child may get two.
	repeatWindow = 100 * time.Millisecond
	// reportTimeout is how long a blocked standard error may delay a forced end.
	reportTimeout = time.Second
)

var errInterrupted = errors.New("interrupted")

// interruption receives SIGINT and SIGTERM for one call of [Env.Run], and decides
// how an interrupted command ends (R2435). It does not ask the command whether its
// work was done, because the command cannot know: Ctrl-C also ends the program that
// writes its input, which looks like the end of that input.
type interruption struct {
	// Immutable after construction.
	env           *Env
	program       string
	ignoresSIGINT bool           // from the start, as a script's background job does
	signals       chan os.Signal // closed by stop
	done          chan struct{}  // closed once every signal is handled

	// Guarded by mu.
	mu       sync.Mutex
	stopped  bool
	steps    []func()  // what the next signals do; after the last, one ends the process
	caught   os.Signal // nil, SIGTERM or SIGINT, which takes precedence
	terminal *os.File  // where Ctrl-C was read as a key, if it was
}

type interruptionKey struct{}

// watchSignals returns a new interruption, and a context that carries it.
func (e *Env) watchSignals(ctx context.Context, program string) (context.Context, *interruption) {
	in := &interruption{
		env: e, program: program, ignoresSIGINT: signal.Ignored(syscall.SIGINT),
		signals: make(chan os.Signal, 2), done: make(chan struct{}),
	}
	if e.Exits {
		signal.Notify(in.signals, syscall.SIGTERM)
		if !in.ignoresSIGINT {
			signal.Notify(in.signals, syscall.SIGINT)
		}
	}
	go in.receive()
	return context.WithValue(ctx, interruptionKey{}, in), in
}

// interruptionOf returns the interruption that decides how the command ends. It is
// nil outside [Env.Run] and after [RunUntilStopped].
func interruptionOf(ctx context.Context) *interruption {
	in, ok := ctx.Value(interruptionKey{}).(*interruption)
	if !ok {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped {
		return nil
	}
	return in
}

// catch makes each of the next signals run one step, until release is called.
// Calls do not nest.
func (in *interruption) catch(steps ...func()) (release func()) {
	in.setSteps(steps)
	signal.Notify(in.signals, syscall.SIGINT, syscall.SIGTERM)
	return func() { in.setSteps(nil) }
}

func (in *interruption) setSteps(steps []func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.steps = steps
}

// typedOn records a Ctrl-C that a raw terminal has passed on as a key.
func (in *interruption) typedOn(terminal *os.File) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.caught = syscall.SIGINT
	in.terminal = terminal
}

func (in *interruption) receive() {
	defer close(in.done)
	var last time.Time
	for sig := range in.signals {
		in.record(sig)
		if time.Since(last) < repeatWindow {
			continue
		}
		last = time.Now()
		if step := in.nextStep(); step != nil {
			step()
		} else if in.env.Exits {
			in.forceEnd()
		}
	}
}

func (in *interruption) record(sig os.Signal) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.caught != syscall.SIGINT {
		in.caught = sig
	}
}

func (in *interruption) nextStep() func() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.steps) == 0 {
		return nil
	}
	step := in.steps[0]
	in.steps = in.steps[1:]
	return step
}

// forceEnd ends the process while its command still runs.
func (in *interruption) forceEnd() {
	code := in.end()
	time.AfterFunc(reportTimeout, func() { os.Exit(code) })
	in.env.AwaitLog()
	in.report()
	os.Exit(code)
}

// finish is stop for a command that has returned. The Ctrl-C that ended its input
// may still be on its way through the kernel, so finish waits for it.
func (in *interruption) finish() (interrupted bool) {
	in.mu.Lock()
	mayMissSignal := in.env.Exits && !in.stopped && in.caught == nil
	in.mu.Unlock()
	if mayMissSignal {
		platform.AwaitSignals()
	}
	return in.stop()
}

// stop gives the signals back, and reports whether one has arrived.
func (in *interruption) stop() (interrupted bool) {
	in.mu.Lock()
	first := !in.stopped
	in.stopped = true
	in.mu.Unlock()
	if first {
		signal.Stop(in.signals) // waits for a signal that is on its way to the channel
		close(in.signals)
	}
	<-in.done
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.caught != nil
}

func (in *interruption) report() {
	Exit(in.env.Stderr, in.program, errInterrupted, ExitUsage)
}

// end returns the exit code of an interrupted command. After SIGINT it ends the
// process instead, if [Env.Exits]: a shell stops its script only if the command has
// died of that signal, and takes any exit code to mean that Ctrl-C was handled.
func (in *interruption) end() int {
	in.mu.Lock()
	caught, terminal := in.caught, in.terminal
	in.mu.Unlock()
	if caught != syscall.SIGINT {
		return ExitFailed
	}
	if in.env.Exits {
		if terminal != nil { // the shell has not seen this Ctrl-C
			platform.InterruptJob(terminal)
		}
		if !in.ignoresSIGINT {
			platform.DieOfInterrupt()
		}
	}
	return ExitInterrupted
}
