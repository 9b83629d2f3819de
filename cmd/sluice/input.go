package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// inputHelp describes the files that commands read events from.
const inputHelp = `The input is UTF-8 JSON: one object per line (NDJSON), pretty-printed objects, or
an array of objects. It may have a byte order mark, CRLF line endings and gzip
compression.`

// inputFile is a file named on the command line, or standard input.
type inputFile struct {
	io.ReadCloser
	name    string   // safe for a terminal
	regular *os.File // nil unless it is a named, regular file
	size    int64    // of regular
}

// openInput opens a file, or standard input for "-". The error is safe for a
// terminal.
func (a *app) openInput(cmd *cli.Command, name string) (inputFile, error) {
	if name == "-" {
		return inputFile{ReadCloser: io.NopCloser(a.announcedStdin(cmd)), name: "stdin"}, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return inputFile{}, errors.New(commandName(cmd) + ": " + render.Escape(err.Error()))
	}
	in := inputFile{ReadCloser: f, name: render.Escape(name)}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		in.regular, in.size = f, info.Size()
	}
	return in, nil
}

// announcedStdin returns standard input. If that is a terminal, it first says
// that the command waits for typed input.
func (a *app) announcedStdin(cmd *cli.Command) io.Reader {
	in := cmd.Root().Reader
	if f, ok := in.(*os.File); ok && terminal(f) != nil {
		key := "Ctrl-D"
		if runtime.GOOS == "windows" {
			key = "Ctrl-Z, then Enter"
		}
		fmt.Fprintf(a.stderr, "%s: waiting for typed input; finish with %s. To read a file, pass its name.\n", cmd.FullName(), key)
	}
	return in
}
