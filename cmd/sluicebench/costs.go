package main

import (
	"context"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/scenario"
)

const compressHelp = `Delivers the demo's events to groups of 2 to 3,000 consumers of /socket and
/stream, with each value of SLUICE_COMPRESS. Compares bytes and CPU time per delivery,
and idle memory. The report is written to compress.md in the --out directory.`

func (a *app) compressCommand() *cli.Command {
	return a.suite("compress", "measure what compression saves and costs", compressHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			c := sheetOptions(cmd, scenario.StandardCompression, scenario.QuickCompression)
			if cmd.IsSet("consumers") {
				c.Groups = []int{cmd.Int("consumers")}
			}
			return c.Run(ctx, launcher(cmd), out, a.stderr)
		},
		&cli.IntFlag{Name: "consumers", Usage: "measure only a group of `N` consumers, at least 2", HideDefault: true},
	)
}

const cursorsHelp = `Delivers the demo's events to 1,000 consumers of /socket and /stream, with
and without cursors, and compares the CPU time per delivery. The report is written
to cursors.md in the --out directory.`

func (a *app) cursorsCommand() *cli.Command {
	return a.suite("cursors", "measure what cursors add to fan-out", cursorsHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, scenario.StandardCursorCost, scenario.QuickCursorCost).Run(ctx, launcher(cmd), out, a.stderr)
		})
}

const flagNATS = "nats"

const historyHelp = `Compares ingest with and without SLUICE_HISTORY. With --nats, it also compares a
cluster node's fan-out with a single relay's. It then fills a SQLite log and measures
session lookups, catching up from a cursor, and live latency beside 100 readers. Set
TMPDIR to choose the disk. The report is written to history.md in the --out directory.`

func (a *app) historyCommand() *cli.Command {
	return a.suite("history", "measure the cost of history and of a cluster", historyHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			cost := sheetOptions(cmd, scenario.StandardHistoryCost, scenario.QuickHistoryCost)
			cost.NATS = cmd.String(flagNATS)
			cost.OnlyLog = cmd.Bool("only-log")
			cost.Log.Dir = cmd.String("data")
			size, err := logSize(cmd, "size", cost.Log.Bytes)
			if err != nil {
				return err
			}
			cost.Log.Bytes, cost.Log.Base = size, baseLauncher(cmd)
			return cost.Run(ctx, launcher(cmd), out, a.stderr)
		},
		&cli.StringFlag{Name: flagNATS, Usage: "`PATH` to nats-server"},
		&cli.StringFlag{Name: "size", Value: "1GiB", Usage: "`SIZE` of the full log"},
		&cli.StringFlag{Name: "data", Usage: "keep the full log in `DIR`, or use the one that is there"},
		&cli.StringFlag{Name: "base", Usage: "`PATH` to an earlier sluice, to compare the start on the full log with"},
		&cli.BoolFlag{Name: "only-log", Usage: "measure only the full log"},
	)
}

const tokensHelp = `Connects 10,000 streams at once, each with its own signed token, and compares the
live consumers' latency with the same herd using a plain token. The report is
written to tokens.md in the --out directory.`

func (a *app) tokensCommand() *cli.Command {
	return a.suite("tokens", "measure a herd with signed tokens", tokensHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			return sheetOptions(cmd, scenario.StandardTokenHerd, scenario.QuickTokenHerd).Run(ctx, launcher(cmd), out, a.stderr)
		})
}
