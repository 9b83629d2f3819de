package cmdline

import (
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"
	"golang.org/x/term"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Terminal returns the file behind w if it is a terminal that interprets escape
// sequences, else nil.
func Terminal(w io.Writer) *os.File {
	f, ok := w.(*os.File)
	if !ok || !isatty.IsTerminal(f.Fd()) || !platform.EnableEscapes(f) {
		return nil
	}
	return f
}

// isAnyTerminal also counts the terminals of Cygwin and MSYS2, which are pipes to Windows.
func isAnyTerminal(f *os.File) bool {
	return isatty.IsTerminal(f.Fd()) || isatty.IsCygwinTerminal(f.Fd())
}

// JSONOut returns standard output for a command that prints JSON. On a terminal it
// escapes control and direction characters; a pipe or file gets every byte (R1555).
func (e *Env) JSONOut() io.Writer {
	if f, ok := e.Stdout.(*os.File); ok && isAnyTerminal(f) {
		return &termsafe.JSONWriter{Out: f}
	}
	return e.Stdout
}

// Height returns how many lines the terminal behind w has, 0 if that is unknown.
func Height(w io.Writer) (lines int) {
	if f := Terminal(w); f != nil {
		_, lines, _ = term.GetSize(int(f.Fd()))
	}
	return max(lines, 0)
}

// Look returns the rendering options for output to w. A terminal gets its
// own width, and colour unless NO_COLOR or TERM disables it or standard output
// is redirected. Other output is plain and not truncated.
func Look(w io.Writer, utc bool) render.Options {
	o := render.Options{Location: time.Local}
	if utc {
		o.Location = time.UTC
	}
	if f := Terminal(w); f != nil {
		o.Color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && isAnyTerminal(os.Stdout)
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			o.Width = width
		}
	}
	return o
}
