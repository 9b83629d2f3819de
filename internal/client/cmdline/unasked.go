package cmdline

import (
	"context"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/urfave/cli/v3"
)

// requireAction prepares a run of args. The function that it returns fails if they give an
// argument to a command marked [SuccessApproves], and its action has not run (R2252). The
// library has several ways to succeed without one, such as --help before a bad flag.
func requireAction(root *cli.Command, args []string) (check func() error) {
	cmd := commandWithArgument(root, args)
	if cmd == nil || cmd.Metadata[SuccessApproves] == nil {
		return func() error { return nil }
	}
	action, ran := cmd.Action, false
	cmd.Action = func(ctx context.Context, cmd *cli.Command) error {
		ran = true
		return action(ctx, cmd)
	}
	return func() error {
		if ran {
			return nil
		}
		return UsageError{Err: fmt.Errorf("%s: nothing was asked, because of --help or --version", cmd.Name)}
	}
}

// commandWithArgument returns the command that args name, or nil if they give it only flags.
// Unlike the library, it reads on after a bad flag.
func commandWithArgument(root *cli.Command, args []string) *cli.Command {
	cmd := root
	for i := 1; i < len(args); i++ {
		arg := strings.TrimSpace(args[i]) // as the library does
		name, _, _ := strings.Cut(arg, "=")
		switch {
		case cmd.Command(arg) != nil:
			cmd = cmd.Command(arg)
		case awaitsValue(cmd.Flags, arg):
			i++
		case arg == "--" && i+1 < len(args) && cmd != root:
			return cmd
		case !isFlag(arg), strings.Contains(name, " "):
			return cmd
		}
	}
	return nil
}

// isFlag reports whether the library takes arg for a flag. It takes "-" and "-5" for arguments.
func isFlag(arg string) bool {
	rest, hasDash := strings.CutPrefix(arg, "-")
	first, _ := utf8.DecodeRuneInString(rest)
	return hasDash && (first == '-' || unicode.IsLetter(first))
}
