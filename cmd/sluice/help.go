package main

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// maxHelpColumns keeps help readable on a very wide terminal.
const maxHelpColumns = 100

var (
	// repeatedFlag matches the library's second mention of a repeatable flag.
	repeatedFlag = regexp.MustCompile(` \[ --[^\t]* \]\t`)
	// commandLike matches text that is too short to be a phrase or a key.
	commandLike = regexp.MustCompile(`^\S{1,20}$`)
)

// The library offers these hooks only as package variables.
func init() {
	cli.HelpPrinter = printHelp
	cli.ShowCommandHelp = func(ctx context.Context, cmd *cli.Command, name string) error {
		return showHelp(ctx, cmd, append([]string{name}, cmd.Args().Tail()...))
	}
	describe := cli.FlagStringer
	cli.FlagStringer = func(f cli.Flag) string { return repeatedFlag.ReplaceAllString(describe(f), "\t") }
}

// printHelp wraps help for a terminal. A pipe gets one line per flag, for grep.
func printHelp(w io.Writer, template string, data any) {
	var b strings.Builder
	cli.DefaultPrintHelp(&b, template, data)
	text := b.String()
	if width := (&app{stdout: w}).look(true).Width; width > 0 {
		text = cmdline.WrapHelp(text, min(width, maxHelpColumns))
	}
	_, _ = io.WriteString(w, text) // the hook cannot return an error
}

// showHelp prints the help of the command that path names below cmd. It ignores
// that command's own arguments, as in "sluice timeline s1 --help".
func showHelp(ctx context.Context, cmd *cli.Command, path []string) error {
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

// unknownCommand refuses name and suggests the nearest subcommand of cmd. It
// does not repeat what may be all or part of a recovery phrase (D5).
func unknownCommand(cmd *cli.Command, name string) error {
	what := fmt.Sprintf("unknown command %q", name)
	if slices.Contains(strings.Fields(cmd.FullName()), "device") || !commandLike.MatchString(name) {
		what = "there is no such command"
	}
	return cmdline.UsageError{Err: fmt.Errorf("%s%s: see %s --help", what, cmdline.SuggestCommand(cmd, name), cmd.FullName())}
}

// helpOrUnknown handles the arguments of a group that name no subcommand.
func helpOrUnknown(ctx context.Context, cmd *cli.Command) error {
	if name := cmd.Args().First(); name != "" && name != "help" {
		return unknownCommand(cmd, name)
	}
	return showHelp(ctx, cmd, cmd.Args().Tail())
}

// requireSubcommand is the action of a command that only groups the named ones.
func requireSubcommand(names string) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		if cmd.Args().First() != "" {
			return helpOrUnknown(ctx, cmd)
		}
		return cmdline.UsageError{Err: fmt.Errorf("say which command: %s: see %s --help", names, cmd.FullName())}
	}
}
