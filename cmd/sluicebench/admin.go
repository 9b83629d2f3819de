package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const adminHelp = `Measures the CPU use of a relay with 19,000 consumers: with the admin
listener off, with nobody watching the operator's page, and with one viewer. The
report is written to admin.md in the --out directory.`

func (a *app) adminCommand() *cli.Command {
	return &cli.Command{
		Name:        "admin",
		Usage:       "measure the cost of the operator's page",
		Description: adminHelp,
		Flags:       []cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			o := scenario.Options{Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv)}
			return sheetOptions(cmd, scenario.StandardAdminCost, scenario.QuickAdminCost).Run(ctx, o, out, a.stderr)
		}),
	}
}
