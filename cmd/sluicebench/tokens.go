package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const tokensHelp = `Connects 10,000 streams at once, each with its own signed token, and compares the
live consumers' latency with the same herd using a plain token. The report is
written to tokens.md in the --out directory.`

func (a *app) tokensCommand() *cli.Command {
	return &cli.Command{
		Name:        "tokens",
		Usage:       "measure a herd with signed tokens",
		Description: tokensHelp,
		Flags:       []cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, scenario.StandardTokenHerd, scenario.QuickTokenHerd).Run(ctx, launcher(cmd), out, a.stderr)
		}),
	}
}
