package firehosecmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/input"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseclient"
)

// envPublishToken holds the producer's token.
const envPublishToken = "FIREHOSE_PUBLISH_TOKEN"

const flagFirehoseHex = "hex"

const firehosePublishHelp = `Publishes the frames of a file, or of standard input, in order, and prints
the sequence number that the relay assigns to each:

   FIREHOSE_PUBLISH_TOKEN=$(cat token) sluice firehose publish frames.cbor
   sluice firehose publish --token-file token --hex frames.txt
   sluice firehose tail --url wss://relay.example --raw | sluice firehose publish -

A frame that waits behind a producer's held commits has no number yet; its line
is "held".

The relay must run with the same FIREHOSE_PUBLISH_TOKEN. The token comes from that
variable or from a file, because other users can see a process's arguments.

The input is concatenated frames, each a header and a body, as "sluice firehose
tail --raw" writes them. With --hex, each frame is one line of hexadecimal. Either
form may be compressed with gzip. Sequence numbers in the input are ignored. A
frame has at most 5,000,000 bytes.

A file is checked first: if it is truncated or contains anything but frames, nothing
is published. The command stops at the first frame that the relay refuses, and prints
its position and the relay's error on standard error. All earlier frames are
published, and no later ones.

Frames that are read while a request is in flight share the next request; no frame
waits for others. If the relay is unreachable or busy (503, 429), the command retries
12 times. It does not retry if the connection drops before the response, because the
relay may have accepted frames of that request. The error names the first and the last.

The first SIGINT or SIGTERM stops a file after the current request; standard input
is read for up to 5 s more. A second one stops at once. ` + cmdline.InterruptedHelp + `

Exit status: 0 everything was published, 1 failure, 78 usage error.`

func (a *app) firehosePublishCommand() *cli.Command {
	return &cli.Command{
		Name:        "publish",
		Usage:       "publish the frames of a file to a relay",
		ArgsUsage:   "FILE|-",
		Description: firehosePublishHelp,
		Flags: []cli.Flag{
			firehoseURLFlag(),
			cmdline.CAFileFlag(),
			&cli.StringFlag{
				Name: cmdline.FlagTokenFile, Usage: "send the first token in `FILE` (- for standard input) instead of " + envPublishToken,
				DefaultText: "none",
			},
			&cli.BoolFlag{Name: flagFirehoseHex, Usage: "read hexadecimal, one frame per line"},
		},
		Action: a.runFirehosePublish,
	}
}

func (a *app) runFirehosePublish(ctx context.Context, cmd *cli.Command) error {
	if cmd.Args().Len() != 1 {
		return cmdline.UsageError{Err: fmt.Errorf("%s takes one file, or - for standard input", cmd.FullName())}
	}
	token, err := a.TokenFrom(cmd, envPublishToken)
	if err == nil && token == "" {
		err = fmt.Errorf("%s is not set: give it to the relay and to this command", envPublishToken)
	}
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	relay, err := a.firehoseRelay(cmd, token)
	if err != nil {
		return err
	}
	if cmd.IsSet(cmdline.FlagTokenFile) { // AEP_TOKEN_FILE has other tokens
		relay = relay.WithTokenFile(a.TokenFile(cmd))
	}
	ctx, stop, release := cmdline.CatchEmitSignals(ctx)
	defer release()
	frames := func(r io.Reader) firehoseclient.Frames { return newFrameInput(r, cmd.Bool(flagFirehoseHex)) }
	in, err := a.OpenInput(cmd, cmd.Args().First())
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // read-only
	name := in.Name
	if in.Regular != nil {
		if ctx, err = checkFrames(ctx, in.Regular, frames, stop); err != nil {
			return fmt.Errorf("firehose publish %s: nothing is published: %s", name, render.Escape(err.Error()))
		}
	}
	begun := time.Now()
	stats, err := firehoseclient.Publish(ctx, frames(in), firehoseclient.PublishOptions{
		Relay: relay,
		Published: func(seq int64) error {
			line := "held"
			if seq > 0 {
				line = strconv.FormatInt(seq, 10)
			}
			_, err := fmt.Fprintln(a.Stdout, line)
			return err
		},
		Notice: func(text string) { fmt.Fprintf(a.Notices(), "sluice firehose publish: %s\n", text) },
	})
	took := max(time.Since(begun).Seconds(), 1e-3)
	a.AwaitLog()
	fmt.Fprintf(a.Stderr, "sluice firehose publish: %d frames in, %d bytes, %.2f s, %.0f frames/s\n",
		stats.Frames, stats.Bytes, took, float64(stats.Frames)/took)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("firehose publish %s: interrupted before everything was published", name)
	}
	return fmt.Errorf("firehose publish %s: %s", name, render.Escape(err.Error()))
}

// frameSniffBytes is the most input that is examined for another protocol's events.
const frameSniffBytes = 64 << 10

// frameInput reads frames. If the input has something else, its error names the
// right command.
type frameInput struct {
	firehoseclient.Frames
	start *bufio.Reader // nil after the first call of Next
}

func newFrameInput(r io.Reader, hex bool) *frameInput {
	if hex {
		in := bufio.NewReaderSize(input.Decode(r), frameSniffBytes)
		return &frameInput{firehoseclient.NewLines(in), in}
	}
	in := bufio.NewReaderSize(input.Unpack(r), frameSniffBytes)
	return &frameInput{firehoseclient.NewSplitter(in), in}
}

// Next implements firehoseclient.Frames.
func (f *frameInput) Next() ([]byte, firehoseclient.Place, error) {
	if f.start == nil {
		return f.Frames.Next()
	}
	_, _ = f.start.Peek(1) // the next read repeats an error
	head, _ := f.start.Peek(f.start.Buffered())
	f.start = nil
	first, _ := input.NewReader(bytes.NewReader(head), frameSniffBytes).Next()
	frame, place, err := f.Frames.Next()
	_, hex := f.Frames.(*firehoseclient.Lines)
	if p := input.ProtocolOf(first.Text); err != nil && p != "" && (!hex || p != input.FirehoseHex) {
		err = fmt.Errorf("%w; %s", err, p)
	}
	return frame, place, err
}

// checkFrames validates a seekable file and rewinds it. The context for such a
// file ends at the first signal, because, unlike a pipe, it will not end soon
// by itself.
func checkFrames(ctx context.Context, f *os.File, frames func(io.Reader) firehoseclient.Frames, stop <-chan struct{}) (context.Context, error) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-stop:
		case <-ctx.Done():
		}
	}()
	if err := firehoseclient.Check(frames(f)); err != nil {
		return ctx, err
	}
	_, err := f.Seek(0, io.SeekStart)
	return ctx, err
}
