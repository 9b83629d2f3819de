package cmdline

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// CanAsk reports whether a command's standard input is a terminal.
func CanAsk(cmd *cli.Command) bool {
	f, ok := cmd.Root().Reader.(*os.File)
	return ok && isAnyTerminal(f)
}

// Attended reports whether somebody would see a question and could answer it: it is
// shown on a terminal, and the command is no background job.
func (e *Env) Attended(cmd *cli.Command) bool {
	return CanAsk(cmd) && Terminal(e.Stderr) != nil && !platform.InBackground(cmd.Root().Reader.(*os.File))
}

// Ask prints a question on standard error and returns the line that is typed, or
// "" at the end of the input. Call it only if [CanAsk].
func (e *Env) Ask(cmd *cli.Command, question string) string {
	line, _ := e.ask(cmd, question)
	return line
}

func (e *Env) ask(cmd *cli.Command, question string) (line string, answered bool) {
	fmt.Fprint(e.Stderr, question, " ")
	lines := bufio.NewScanner(cmd.Root().Reader) // a terminal gives one line a read
	answered = lines.Scan()
	if !answered {
		fmt.Fprintln(e.Stderr)
	}
	return strings.TrimSpace(lines.Text()), answered
}

// Confirm is Ask for a question whose default answer is no.
func (e *Env) Confirm(cmd *cli.Command, question string) bool {
	yes, _ := e.Decide(context.Background(), cmd, question, false)
	return yes
}

// Decide asks for yes or no. An empty line gives the suggested answer. At the end of
// the input or of ctx, the question is not answered, and yes is false.
func (e *Env) Decide(ctx context.Context, cmd *cli.Command, question string, suggested bool) (yes, answered bool) {
	choices := " [y/N]"
	if suggested {
		choices = " [Y/n]"
	}
	var line string
	done := make(chan bool, 1) // buffered, so that an abandoned reader can exit
	go func() {
		text, ok := e.ask(cmd, question+choices)
		line = strings.ToLower(text)
		done <- ok
	}()
	select {
	case answered = <-done:
		return line == "y" || line == "yes" || (line == "" && answered && suggested), answered
	case <-ctx.Done():
		return false, false
	}
}
