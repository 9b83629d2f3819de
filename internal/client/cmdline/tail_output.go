package cmdline

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// KeptLineBytes is the largest line buffer that is reused for the next line.
const KeptLineBytes = 1 << 20

// PipeHelp is for the help of the commands that print events and save a cursor.
const PipeHelp = `A pipe confirms nothing: if its reader fails, the next run may skip output that
the reader never handled. To lose nothing, append to a file. For the events of
"sluice tail", you can also use "sluice forward", which waits for its receiver.`

// QuietAfter is how long a tail stays silent before it says what it is waiting
// for. Only tests change it.
var QuietAfter = 1500 * time.Millisecond

// TailOutput is the sink of all three tail commands. It prints events of type E
// to standard output and notices of type N to standard error.
type TailOutput[E any, N fmt.Stringer] struct {
	env     *Env
	command string
	// Format appends the output for an event, including any newline.
	Format     func(dst []byte, event E) []byte
	Look       render.Options
	onTerminal bool
	out        *bufio.Writer
	outBytes   int64 // all that out has accepted
	line       []byte
	quiet      *time.Timer   // prints the hint of ExplainSilence; nil after EndSilence
	hinted     chan struct{} // closed once the hint is printed
}

// NewTailOutput returns an output whose Format the caller must set.
func NewTailOutput[E any, N fmt.Stringer](e *Env, cmd *cli.Command, utc bool) *TailOutput[E, N] {
	return &TailOutput[E, N]{
		env: e, command: cmd.FullName(), Look: Look(e.Stdout, utc), onTerminal: Terminal(e.Stdout) != nil,
		out: bufio.NewWriterSize(e.Stdout, 64<<10),
	}
}

// UseJSON sets a Format whose output is JSON. Call it before the first event.
func (o *TailOutput[E, N]) UseJSON(format func(dst []byte, event E) []byte) {
	o.Format = format
	o.out.Reset(o.env.JSONOut())
}

// ExplainSilence prints a hint unless an event, a notice or EndSilence comes
// first. With liveOnly, the hint names the flag that replays earlier events.
func (o *TailOutput[E, N]) ExplainSilence(relay fmt.Stringer, replayFlag string, liveOnly bool) {
	hint := fmt.Sprintf("waiting for matching events from %s (Ctrl-C to stop)", relay)
	if liveOnly {
		hint += "; to see earlier events, add " + replayFlag
	}
	o.hinted = make(chan struct{})
	o.quiet = time.AfterFunc(QuietAfter, func() {
		defer close(o.hinted)
		fmt.Fprintf(o.env.Notices(), "%s: %s\n", o.command, hint)
	})
}

// EndSilence cancels the hint, or waits until it is printed.
func (o *TailOutput[E, N]) EndSilence() {
	if o.quiet != nil && !o.quiet.Stop() {
		<-o.hinted
	}
	o.quiet = nil
}

// Event buffers the output for one event.
func (o *TailOutput[E, N]) Event(event E) error {
	o.EndSilence()
	o.line = o.Format(o.line[:0], event)
	n, err := o.out.Write(o.line)
	o.outBytes += int64(n)
	if cap(o.line) > KeptLineBytes {
		o.line = nil
	}
	return err
}

// Notice flushes first, so that a terminal shows events and notices in order.
func (o *TailOutput[E, N]) Notice(n N) {
	o.EndSilence()
	_ = o.out.Flush() // the next Event or Flush returns the same error
	fmt.Fprintf(o.env.Notices(), "%s: %s\n", o.command, n)
}

// Flush writes the buffered lines and picks up a change of the terminal's width.
func (o *TailOutput[E, N]) Flush() error {
	if o.onTerminal {
		o.Look.Width = Look(o.env.Stdout, true).Width
	}
	return o.out.Flush()
}

// HoldSave is a client.SaveHold. It holds the cursor back while a pipe still has all of
// the output, because its reader may fail to start. At the exit, a reader that is still
// there is trusted to read it (R2436).
//
// Unread bytes alone are no reason: "head -1" leaves most of a backlog in the pipe, and
// would get the same line in every run.
func (o *TailOutput[E, N]) HoldSave(isLast bool) bool {
	pipe, ok := o.env.Stdout.(*os.File)
	written := o.outBytes - int64(o.out.Buffered())
	if !ok || written == 0 || (isLast && !platform.ReaderGone(pipe)) {
		return false
	}
	return int64(platform.UnreadBytes(pipe)) >= written
}

// TailAction returns the action of a tail command: it reads the options, then
// calls follow with a context that a signal cancels. The command runs until it is
// stopped, unless ends reports that its flags give it an end.
func TailAction[O any](
	e *Env, ends func(*cli.Command) bool, options func(*cli.Command) (O, error), follow func(context.Context, *cli.Command, O) error,
) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		if !ends(cmd) {
			RunUntilStopped(ctx)
		}
		if err := NoArguments(cmd); err != nil {
			return err
		}
		o, err := options(cmd)
		if err != nil {
			return err
		}
		ctx, stop := e.UntilSignal(ctx)
		defer stop()
		return follow(ctx, cmd, o)
	}
}

// AppendJSON appends JSON text unchanged, or compacted if it spans lines.
func AppendJSON(dst, text []byte) []byte {
	if bytes.ContainsAny(text, "\r\n") {
		b := bytes.NewBuffer(dst)
		if json.Compact(b, text) == nil {
			return b.Bytes()
		}
	}
	return append(dst, text...)
}
