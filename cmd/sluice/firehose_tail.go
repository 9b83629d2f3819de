package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/firehoseclient"
	"github.com/sluice-relay/sluice/internal/cmdline"
	"github.com/sluice-relay/sluice/internal/platform"
	"github.com/sluice-relay/sluice/internal/termsafe"
)

// Flags of firehose tail.
const (
	flagFirehoseCursor     = "cursor"
	flagFirehoseCursorFile = "cursor-file"
	flagFirehoseExclude    = "exclude"
	flagFirehoseJSON       = "json"
	flagFirehoseRaw        = "raw"
	flagFirehoseCount      = "count"
)

const firehoseTailHelp = `Prints the frames of a repository event stream, one line a frame, as they come:

   sluice firehose tail
   sluice firehose tail --url wss://relay.example --exclude commit,sync

A line has the number, the time, the kind, the repository, and of a commit its
revision and operations: + create, ~ update, - delete.

Everything that the relay still holds first, or what came after a number:

   sluice firehose tail --cursor 0
   sluice firehose tail --cursor 81237 --count 10

Go on tomorrow where it ended today:

   sluice firehose tail --cursor-file cursor --json >> frames.ndjson

With --json a line is {"header":...,"body":...}, with links as {"$link":"b..."}
and bytes as {"$bytes":"..."} in base64. With --raw the frames are written as they
are, one behind the other: each ends where its body ends. That is what "sluice
firehose publish" reads.

A connection that is lost is made again, and what was missed is asked for by the
number of the last frame. What is missing all the same is said on standard error:
an #info OutdatedCursor tells that the relay no longer holds the frames behind the
cursor. #info and error frames are not among the lines, but with --json; with
--raw frames of unknown types are not either. Messages that cannot be read and
frames whose number does not rise are left out, told and counted.

The cursor file has one number and is replaced whole, at most once a second and at
the end, after the frame was written. It goes before --cursor once it is there.
If tail is killed, what was printed in the last second comes again. With --exclude
the number may lag so far behind that the relay calls it outdated.

Exit status: 0 ended by a signal, by --count or by the reader of a pipe; 1 refused
or failed, as by a cursor above all numbers of the stream (FutureCursor); 78 the
command line is wrong. A relay that is not there, busy (503) or full (429) is tried
again for ever.`

func (a *app) firehoseTailCommand() *cli.Command {
	return &cli.Command{
		Name:            "tail",
		Usage:           "print the frames of a stream as they come",
		Description:     firehoseTailHelp,
		HideHelpCommand: true,
		OnUsageError:    cmdline.OnUsageError,
		Flags: []cli.Flag{
			firehoseURLFlag(),
			&cli.StringFlag{Name: flagFirehoseCursor, Usage: "begin after this `NUMBER`; 0 is with everything held", DefaultText: "what is new"},
			&cli.StringFlag{Name: flagFirehoseCursorFile, Usage: "`FILE` that keeps the number from one run to the next", DefaultText: "none"},
			&cli.StringSliceFlag{Name: flagFirehoseExclude, Usage: "leave out `KINDS`: commit, sync, identity, account; may be repeated"},
			&cli.BoolFlag{Name: flagFirehoseJSON, Usage: "print JSON, one line a frame"},
			&cli.BoolFlag{Name: flagFirehoseRaw, Usage: "write the frames as they are"},
			&cli.Int64Flag{Name: flagFirehoseCount, Usage: "end after `N` frames with a number", DefaultText: "never"},
		},
		Action: tailAction(a, a.firehoseTailOptions, a.runFirehoseTail),
	}
}

// runFirehoseTail follows a stream until ctx ends or --count is reached.
func (a *app) runFirehoseTail(ctx context.Context, cmd *cli.Command, o firehoseclient.Options) error {
	out := a.frameSink(cmd)
	out.explainSilence(o.Relay, "--cursor 0", !o.HasCursor && o.CursorFile == "")
	stats, err := firehoseclient.Follow(ctx, o, out)
	out.endSilence()
	if stats.Malformed+stats.NotRising > 0 {
		fmt.Fprintf(a.stderr, "sluice firehose tail: left out %d messages that could not be read and %d frames whose number did not rise\n",
			stats.Malformed, stats.NotRising)
	}
	if err == nil || platform.BrokenPipe(err) && !errors.Is(err, client.ErrCursorFile) {
		return nil
	}
	return fmt.Errorf("firehose tail: %w", err)
}

// firehoseTailOptions reads the flags. Any error is a cmdline.UsageError.
func (a *app) firehoseTailOptions(cmd *cli.Command) (firehoseclient.Options, error) {
	var o firehoseclient.Options
	usage := func(format string, args ...any) (firehoseclient.Options, error) {
		return o, cmdline.UsageError{Err: fmt.Errorf(format, args...)}
	}
	if err := notEmpty(cmd, flagFirehoseCursor, flagFirehoseCursorFile); err != nil {
		return usage("%w", err)
	}
	o.CursorFile = cmd.String(flagFirehoseCursorFile)
	var err error
	if text := cmd.String(flagFirehoseCursor); text != "" {
		if o.Cursor, err = firehoseclient.ParseCursor(text); err != nil {
			return usage("--%s: %w, got %q", flagFirehoseCursor, err, text)
		}
		o.HasCursor = true
	}
	kinds := []string{"commit", "sync", "identity", "account"}
	for _, kind := range cmd.StringSlice(flagFirehoseExclude) {
		if !slices.Contains(kinds, kind) {
			return usage("--%s: %q is none of %s", flagFirehoseExclude, kind, strings.Join(kinds, ", "))
		}
		if !slices.Contains(o.Exclude, kind) {
			o.Exclude = append(o.Exclude, kind)
		}
	}
	if o.Count = cmd.Int64(flagFirehoseCount); o.Count < 0 || o.Count == 0 && cmd.IsSet(flagFirehoseCount) {
		return usage("--%s is at least 1", flagFirehoseCount)
	}
	if cmd.Bool(flagFirehoseJSON) && cmd.Bool(flagFirehoseRaw) {
		return usage("--%s or --%s", flagFirehoseJSON, flagFirehoseRaw)
	}
	if cmd.Bool(flagFirehoseRaw) && terminal(a.stdout) != nil {
		return usage("--%s is not for a terminal", flagFirehoseRaw)
	}
	if o.Relay, err = a.firehoseRelay(cmd, ""); err != nil {
		return o, err
	}
	return o, nil
}

// scannedFrame is a message and its scanned fields, both borrowed.
type scannedFrame struct {
	message []byte
	*firehose.Frame
}

// frameSink adapts tailOutput to [firehoseclient.Sink].
type frameSink struct {
	*tailOutput[scannedFrame, firehoseclient.Notice]
}

// Frame implements [firehoseclient.Sink].
func (s frameSink) Frame(message []byte, f *firehose.Frame) error {
	return s.Event(scannedFrame{message, f})
}

func (a *app) frameSink(cmd *cli.Command) frameSink {
	o := newTailOutput[scannedFrame, firehoseclient.Notice](a, cmd, true)
	switch {
	case cmd.Bool(flagFirehoseRaw):
		o.format = rawFrame
	case cmd.Bool(flagFirehoseJSON):
		o.format = jsonFrames()
	default:
		o.format = func(dst []byte, f scannedFrame) []byte {
			if kind := f.Kind(); kind == firehose.KindInfo || kind == firehose.KindError {
				return dst
			}
			return append(firehoseclient.Line(dst, f.Frame, o.look), '\n')
		}
	}
	return frameSink{o}
}

// rawFrame appends a frame unchanged if another relay could publish it.
func rawFrame(dst []byte, f scannedFrame) []byte {
	if f.Kind() > firehose.KindAccount {
		return dst
	}
	return append(dst, f.message...)
}

// jsonFrames returns the --json format. Every message that scans has a JSON
// form.
func jsonFrames() func([]byte, scannedFrame) []byte {
	var scanner firehose.Scanner
	var text []byte
	return func(dst []byte, f scannedFrame) []byte {
		var err error
		if text, err = scanner.AppendJSON(text[:0], f.message); err != nil {
			return dst
		}
		dst = append(termsafe.AppendJSON(dst, text), '\n')
		if cap(text) > keptLineBytes {
			text = nil
		}
		return dst
	}
}
