package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const loopsHelp = `Compares the CPU time of an event with 2 loops and with many: for consumers that
each follow their own session, for fan-out to all, and for ingest alone. The
report is written to loops.md in the --out directory.`

func (a *app) loopsCommand() *cli.Command {
	return &cli.Command{
		Name:        "loops",
		Usage:       "measure how cost grows with the number of loops",
		Description: loopsHelp,
		Flags:       []cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := scenario.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv)}
			return sheetOptions(cmd, scenario.StandardLoopCost, scenario.QuickLoopCost).Run(ctx, o, out, a.stderr)
		}),
	}
}
