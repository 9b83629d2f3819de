package main

import (
	"context"
	"io"
	"regexp"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// maxHelpColumns keeps help readable on a very wide terminal.
const maxHelpColumns = 100

// repeatedFlag matches the library's second mention of a repeatable flag.
var repeatedFlag = regexp.MustCompile(` \[ --[^\t]* \]\t`)

// The library offers these hooks only as package variables.
func init() {
	cli.HelpPrinter = printHelp
	cli.ShowCommandHelp = func(ctx context.Context, cmd *cli.Command, _ string) error {
		for cmd.Args() == nil { // after "--help GROUP COMMAND", only the root has arguments
			cmd = cmd.Lineage()[1]
		}
		return cmdline.ShowHelp(ctx, cmd, cmd.Args().Slice())
	}
	describe := cli.FlagStringer
	cli.FlagStringer = func(f cli.Flag) string { return repeatedFlag.ReplaceAllString(describe(f), "\t") }
}

// printHelp wraps help for a terminal. A pipe gets one line per flag, for grep.
func printHelp(w io.Writer, template string, data any) {
	var b strings.Builder
	cli.DefaultPrintHelp(&b, template, data)
	text := b.String()
	if width := cmdline.Look(w, true).Width; width > 0 {
		text = cmdline.WrapHelp(text, min(width, maxHelpColumns))
	}
	_, _ = io.WriteString(w, text) // the hook cannot return an error
}
