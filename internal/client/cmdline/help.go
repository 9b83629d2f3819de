package cmdline

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

// SuccessApproves is a key of a command's Metadata. Scripts take such a command's exit
// code 0 for an approval, so its help is a UsageError if it is also given arguments,
// and so is a request for completions.
const SuccessApproves = "success-approves"

// commandLike matches text that is too short to be a phrase or a key.
var commandLike = regexp.MustCompile(`^\S{1,20}$`)

// ShowHelp prints the help of the command that path names below cmd. It ignores
// that command's own arguments, as in "sluice timeline s1 --help".
func ShowHelp(ctx context.Context, cmd *cli.Command, path []string) error {
	for ; len(path) > 0 && len(cmd.VisibleCommands()) > 0; path = path[1:] {
		sub := cmd.Command(path[0])
		if sub == nil {
			return unknownCommand(cmd, path[0])
		}
		cmd = sub
	}
	if cmd == cmd.Root() {
		return cli.ShowRootCommandHelp(cmd)
	}
	return cli.DefaultShowCommandHelp(ctx, cmd.Lineage()[1], cmd.Name)
}

// checkHelp fails after a run such as "sluice doktor --help". The library ignores the
// unknown name, and prints the help of the group.
func checkHelp(cmd *cli.Command) error {
	for cmd.Args() != nil && cmd.Args().Present() && len(cmd.VisibleCommands()) > 0 {
		name := cmd.Args().First()
		sub := cmd.Command(name)
		if sub == nil && name != "help" && cmd.Bool("help") {
			return unknownCommand(cmd, name)
		}
		if sub == nil {
			break
		}
		cmd = sub
	}
	return nil
}

// unknownCommand refuses name and suggests the nearest subcommand of cmd. It
// does not repeat what may be all or part of a recovery phrase (D5).
func unknownCommand(cmd *cli.Command, name string) error {
	what := fmt.Sprintf("unknown command %q", name)
	if slices.Contains(strings.Fields(cmd.FullName()), "device") || !commandLike.MatchString(name) {
		what = "there is no such command"
	}
	return UsageError{Err: fmt.Errorf("%s%s: see %s --help", what, SuggestCommand(cmd, name), cmd.FullName())}
}

// HelpOrUnknown handles the arguments of a group that name no subcommand.
func HelpOrUnknown(ctx context.Context, cmd *cli.Command) error {
	if name := cmd.Args().First(); name != "" && name != "help" {
		return unknownCommand(cmd, name)
	}
	return ShowHelp(ctx, cmd, cmd.Args().Tail())
}

// RequireSubcommand is the action of a command that only groups the named ones.
func RequireSubcommand(names string) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		if cmd.Args().First() != "" {
			return HelpOrUnknown(ctx, cmd)
		}
		return UsageError{Err: fmt.Errorf("say which command: %s: see %s --help", names, cmd.FullName())}
	}
}
