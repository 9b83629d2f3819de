package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// keptLineBytes is the largest line buffer that is reused for the next line.
const keptLineBytes = 1 << 20

// quietAfter is how long a tail stays silent before it says what it is waiting
// for. Only tests change it.
var quietAfter = 1500 * time.Millisecond

// tailOutput is the sink of all three tail commands. It prints events of type E
// to standard output and notices of type N to standard error.
type tailOutput[E any, N fmt.Stringer] struct {
	app     *app
	command string
	// format appends the output for an event, including any newline.
	format     func(dst []byte, event E) []byte
	look       render.Options
	onTerminal bool
	out        *bufio.Writer
	line       []byte
	quiet      *time.Timer   // prints the hint of explainSilence; nil after endSilence
	hinted     chan struct{} // closed once the hint is printed
}

// newTailOutput returns an output whose format the caller must set.
func newTailOutput[E any, N fmt.Stringer](a *app, cmd *cli.Command, utc bool) *tailOutput[E, N] {
	return &tailOutput[E, N]{
		app: a, command: cmd.FullName(), look: a.look(utc), onTerminal: terminal(a.stdout) != nil,
		out: bufio.NewWriterSize(a.stdout, 64<<10),
	}
}

// explainSilence prints a hint unless an event, a notice or endSilence comes
// first. With liveOnly, the hint names the flag that replays earlier events.
func (o *tailOutput[E, N]) explainSilence(relay fmt.Stringer, replayFlag string, liveOnly bool) {
	hint := fmt.Sprintf("waiting for matching events from %s (Ctrl-C to stop)", relay)
	if liveOnly {
		hint += "; to see earlier events, add " + replayFlag
	}
	o.hinted = make(chan struct{})
	o.quiet = time.AfterFunc(quietAfter, func() {
		defer close(o.hinted)
		fmt.Fprintf(o.app.stderr, "%s: %s\n", o.command, hint)
	})
}

// endSilence cancels the hint, or waits until it is printed.
func (o *tailOutput[E, N]) endSilence() {
	if o.quiet != nil && !o.quiet.Stop() {
		<-o.hinted
	}
	o.quiet = nil
}

// Event buffers the output for one event.
func (o *tailOutput[E, N]) Event(event E) error {
	o.endSilence()
	o.line = o.format(o.line[:0], event)
	_, err := o.out.Write(o.line)
	if cap(o.line) > keptLineBytes {
		o.line = nil
	}
	return err
}

// Notice flushes first, so that a terminal shows events and notices in order.
func (o *tailOutput[E, N]) Notice(n N) {
	o.endSilence()
	_ = o.out.Flush() // the next Event or Flush returns the same error
	fmt.Fprintf(o.app.stderr, "%s: %s\n", o.command, n)
}

// Flush writes the buffered lines and picks up a change of the terminal's width.
func (o *tailOutput[E, N]) Flush() error {
	if o.onTerminal {
		o.look.Width = o.app.look(true).Width
	}
	return o.out.Flush()
}

// tailAction returns the action of a tail command: it reads the options, then
// calls follow with a context that a signal cancels.
func tailAction[O any](a *app, options func(*cli.Command) (O, error), follow func(context.Context, *cli.Command, O) error) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		if err := cmdline.NoArguments(cmd); err != nil {
			return err
		}
		o, err := options(cmd)
		if err != nil {
			return err
		}
		ctx, stop := a.untilSignal(ctx)
		defer stop()
		return follow(ctx, cmd, o)
	}
}

// printJSON appends JSON text unchanged, or compacted if it spans lines.
func printJSON(dst, text []byte) []byte {
	if bytes.ContainsAny(text, "\r\n") {
		b := bytes.NewBuffer(dst)
		if json.Compact(b, text) == nil {
			return b.Bytes()
		}
	}
	return append(dst, text...)
}
