package cmdline

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/urfave/cli/v3"
	"golang.org/x/term"
)

// CanAsk reports whether a command's standard input is a terminal.
func CanAsk(cmd *cli.Command) bool {
	f, ok := cmd.Root().Reader.(*os.File)
	return ok && (isatty.IsTerminal(f.Fd()) || isatty.IsCygwinTerminal(f.Fd()))
}

// Ask prints a question on standard error and returns the line that is typed, or
// "" at the end of the input. Call it only if [CanAsk].
func (e *Env) Ask(cmd *cli.Command, question string) string {
	fmt.Fprint(e.Stderr, question, " ")
	lines := bufio.NewScanner(cmd.Root().Reader) // a terminal gives one line a read
	if !lines.Scan() {
		fmt.Fprintln(e.Stderr)
	}
	return strings.TrimSpace(lines.Text())
}

// Confirm is Ask for a question whose default answer is no.
func (e *Env) Confirm(cmd *cli.Command, question string) bool {
	answer := strings.ToLower(e.Ask(cmd, question+" [y/N]"))
	return answer == "y" || answer == "yes"
}

// AskSecret is Ask with the echo off. If ctx ends first, it restores the terminal.
func (e *Env) AskSecret(ctx context.Context, cmd *cli.Command, question string) (string, error) {
	fd := int(cmd.Root().Reader.(*os.File).Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	type line struct {
		text []byte
		err  error
	}
	lines := make(chan line, 1) // buffered, so that an abandoned reader can exit
	fmt.Fprint(e.Stderr, question, " ")
	go func() {
		text, err := term.ReadPassword(fd)
		lines <- line{text, err}
	}()
	defer fmt.Fprintln(e.Stderr)
	select {
	case l := <-lines:
		return string(l.text), l.err
	case <-ctx.Done():
		return "", errors.Join(ctx.Err(), term.Restore(fd, state))
	}
}
