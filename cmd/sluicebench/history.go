package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const flagNATS = "nats"

const historyHelp = `Compares ingest with and without SLUICE_HISTORY. With --nats, it also compares a
cluster node's fan-out with a single relay's. Set TMPDIR to choose the disk. The
report is written to history.md in the --out directory.`

func (a *app) historyCommand() *cli.Command {
	return &cli.Command{
		Name:        "history",
		Usage:       "measure the cost of history and of a cluster",
		Description: historyHelp,
		Flags: []cli.Flag{
			relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag(),
			&cli.StringFlag{Name: flagNATS, Usage: "`PATH` to nats-server"},
		},
		Action: a.sheetAction(func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			cost := sheetOptions(cmd, scenario.StandardHistoryCost, scenario.QuickHistoryCost)
			cost.NATS = cmd.String(flagNATS)
			return cost.Run(ctx, launcher(cmd), out, a.stderr)
		}),
	}
}
