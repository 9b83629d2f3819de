package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

// completionFlag is what a completion script appends to the words typed so far.
// The library then prints suggestions, and runs no command.
const completionFlag = "--generate-shell-completion"

// checkCompletion returns a UsageError if a script may take a request for
// completions for a command that has succeeded (R2580).
//
// After "--" or a flag that takes a value, completionFlag may be meant as text. It
// cannot be read so: installed completion scripts send the same arguments for
// "--" and Tab, and Tab must never run a command. They ignore the exit code.
func (e *Env) checkCompletion(root *cli.Command, args []string) error {
	if !root.EnableShellCompletion || len(args) < 2 || args[len(args)-1] != completionFlag {
		return nil
	}
	typed := args[1 : len(args)-1]
	cmd, flags := root, root.Flags
	isText := false
	for i, arg := range typed {
		arg = strings.TrimSpace(arg) // as the library does
		if sub := cmd.Command(arg); sub != nil {
			cmd, flags = sub, slices.Concat(flags, sub.Flags)
		}
		if arg == "--" || (i == len(typed)-1 && awaitsValue(flags, arg)) {
			isText = true
		}
	}
	switch {
	case !isText && cmd.Metadata[SuccessApproves] == nil:
		return nil
	case Terminal(e.Stderr) != nil && Terminal(e.Stdout) == nil:
		// The script for zsh would print a message into the line being edited.
		return cli.Exit("", ExitUsage)
	}
	return UsageError{fmt.Errorf("nothing was done: as the last argument, %s is reserved for shell completion; "+
		"to pass it as text, use --FLAG=TEXT or standard input", completionFlag)}
}

// awaitsValue reports whether arg is one of the flags, and the next argument its value.
func awaitsValue(flags []cli.Flag, arg string) bool {
	name := strings.TrimLeft(arg, "-")
	return name != arg && slices.ContainsFunc(flags, func(f cli.Flag) bool {
		described, ok := f.(cli.DocGenerationFlag)
		return ok && described.TakesValue() && slices.Contains(f.Names(), name)
	})
}
