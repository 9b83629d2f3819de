package cmdline

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/urfave/cli/v3"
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
