package cmdline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/urfave/cli/v3"
	"golang.org/x/term"
)

const (
	// MaxPasteBytes is how much of a paste is kept. The rest is read and dropped.
	MaxPasteBytes = 1 << 20
	// pasteQuiet is the silence that ends a paste on a terminal that does not mark it.
	pasteQuiet = 300 * time.Millisecond

	// Bracketed paste: the terminal marks the start and the end of what is pasted.
	markPastes, unmarkPastes = "\x1b[?2004h", "\x1b[?2004l"
	pasteStart, pasteEnd     = "\x1b[200~", "\x1b[201~"

	ctrlC = 0x03
	ctrlD = 0x04
	ctrlU = 0x15
	del   = 0x7f
)

// AskSecret is [Env.AskPaste] with one question.
func (e *Env) AskSecret(ctx context.Context, cmd *cli.Command, question string) (string, error) {
	return e.AskPaste(ctx, cmd, question, func(string) string { return "" })
}

// AskPaste is Ask with the echo off, and reads all the lines of a paste, because the
// shell would run those that are left (R1535). After each answer, next gets all that
// was entered so far, and returns another question or "". Call it only if [CanAsk].
// It leaves one read of standard input pending, so ask nothing after it.
func (e *Env) AskPaste(ctx context.Context, cmd *cli.Command, question string, next func(text string) string) (text string, err error) {
	tty := cmd.Root().Reader.(*os.File)
	fd := int(tty.Fd())
	state, err := term.MakeRaw(fd) // a terminal that edits lines holds back the last, and cuts long ones
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, term.Restore(fd, state)) }()
	if Terminal(e.Stderr) != nil && e.Variable("TERM") != "dumb" {
		fmt.Fprint(e.Stderr, markPastes)
		defer fmt.Fprint(e.Stderr, unmarkPastes)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	keys := readKeys(ctx, tty)
	var in entry
	for question != "" {
		fmt.Fprint(e.Stderr, question, " ")
		err = in.readAnswer(ctx, keys)
		fmt.Fprint(e.Stderr, "\r\n")
		if signals := interruptionOf(ctx); signals != nil && in.interrupted {
			signals.typedOn(tty)
		}
		if err != nil {
			return "", err
		}
		if in.closed {
			break
		}
		question = next(in.String())
	}
	return in.String(), nil
}

// readKeys passes on what a terminal sends, until that fails or ctx ends.
func readKeys(ctx context.Context, tty io.Reader) <-chan []byte {
	keys := make(chan []byte)
	go func() {
		defer close(keys)
		for {
			chunk := make([]byte, 4096)
			n, err := tty.Read(chunk)
			if err != nil {
				return
			}
			select {
			case keys <- chunk[:n]:
			case <-ctx.Done():
				return
			}
		}
	}()
	return keys
}

// entry is what has been typed and pasted on a raw terminal.
type entry struct {
	text []byte // at most MaxPasteBytes
	last []byte // the latest keys, as many as a mark has

	pasting     bool // between the marks of a paste
	answered    bool // a line has ended since the question
	closed      bool // the input has ended
	interrupted bool
}

func (in *entry) String() string {
	return strings.NewReplacer(pasteStart, "", pasteEnd, "", "\r\n", "\n", "\r", "\n").Replace(string(in.text))
}

// readAnswer returns once a line or the input has ended, and no more keys follow.
func (in *entry) readAnswer(ctx context.Context, keys <-chan []byte) error {
	in.answered = false
	for {
		var quiet <-chan time.Time
		if in.interrupted || (!in.pasting && (in.answered || in.closed)) {
			quiet = time.After(pasteQuiet)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-quiet:
			if in.interrupted {
				return errInterrupted
			}
			return nil
		case chunk, open := <-keys:
			if !open {
				in.closed = true
				return nil
			}
			for _, key := range chunk {
				in.press(key)
			}
		}
	}
}

func (in *entry) press(key byte) {
	lineStart := func() int { return bytes.LastIndexAny(in.text, "\r\n") + 1 }
	switch key {
	case ctrlC:
		in.interrupted = true
	case ctrlD:
		in.closed = true
	case ctrlU:
		in.text = in.text[:lineStart()]
	case del, '\b':
		_, size := utf8.DecodeLastRune(in.text[lineStart():])
		in.text = in.text[:len(in.text)-size]
	default:
		in.answered = in.answered || key == '\r' || key == '\n'
		if len(in.text) < MaxPasteBytes {
			in.text = append(in.text, key)
		}
	}
	in.last = append(in.last, key)
	in.last = in.last[max(len(in.last)-len(pasteEnd), 0):]
	in.pasting = string(in.last) == pasteStart || (in.pasting && string(in.last) != pasteEnd)
}
