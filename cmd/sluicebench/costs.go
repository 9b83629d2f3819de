package main

import (
	"errors"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/scenario"
)

const compressHelp = `Delivers the demo's events to groups of 2 to 3,000 consumers of /socket and
/stream, with each value of SLUICE_COMPRESS. Compares bytes and CPU time per delivery,
and idle memory. The report is written to compress.md in the --out directory.`

func compressEntry() entry {
	return entry{
		name: "compress", usage: "measure what compression saves and costs", help: compressHelp,
		flags: []cli.Flag{
			&cli.IntFlag{Name: flagConsumers, Usage: "measure only a group of `N` consumers, at least 2", HideDefault: true},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			c := sizes(o, scenario.StandardCompression, scenario.QuickCompression)
			if cmd.IsSet(flagConsumers) {
				c.Groups = []int{cmd.Int(flagConsumers)}
			}
			return c.Benchmark()
		},
	}
}

const cursorsHelp = `Delivers the demo's events to 1,000 consumers of /socket and /stream, with
and without cursors, and compares the CPU time per delivery. The report is written
to cursors.md in the --out directory.`

func cursorsEntry() entry {
	return entry{
		name: "cursors", usage: "measure what cursors add to fan-out", help: cursorsHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, scenario.StandardCursorCost, scenario.QuickCursorCost).Benchmark(), nil
		},
	}
}

const flagNATS = "nats"

const historyHelp = `Compares ingest with and without SLUICE_HISTORY. With --nats, it also compares a
cluster node's fan-out with a single relay's. It then fills a SQLite log and measures
session lookups, catching up from a cursor, and live latency beside 100 readers. Set
TMPDIR to choose the disk. The report is written to history.md in the --out directory.`

func historyEntry() entry {
	return entry{
		name: "history", usage: "measure the cost of history and of a cluster", help: historyHelp,
		flags: []cli.Flag{
			&cli.StringFlag{Name: flagNATS, Usage: "`PATH` to nats-server"},
			&cli.StringFlag{Name: "size", Value: "1GiB", Usage: "`SIZE` of the full log"},
			&cli.StringFlag{Name: "data", Usage: "keep the full log in `DIR`, or use the one that is there"},
			&cli.StringFlag{Name: "base", Usage: "`PATH` to an earlier sluice, to compare the start on the full log with"},
			&cli.BoolFlag{Name: "only-log", Usage: "measure only the full log"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (b runner.Benchmark, err error) {
			h := sizes(o, scenario.StandardHistoryCost, scenario.QuickHistoryCost)
			h.NATS, h.OnlyLog = cmd.String(flagNATS), cmd.Bool("only-log")
			h.Log.Dir, h.Log.Base = cmd.String("data"), cmd.String("base")
			err = errors.Join(applyLogSize(cmd, "size", &h.Log.Bytes), findProgram(h.Log.Base))
			if !h.OnlyLog {
				err = errors.Join(err, findProgram(h.NATS))
			}
			if err != nil {
				return b, err
			}
			return h.Benchmark()
		},
	}
}

const tokensHelp = `Connects 10,000 streams at once, each with its own signed token, and compares the
live consumers' latency with the same herd using a plain token. The report is
written to tokens.md in the --out directory.`

func tokensEntry() entry {
	return entry{
		name: "tokens", usage: "measure a herd with signed tokens", help: tokensHelp,
		benchmark: func(_ *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			return sizes(o, scenario.StandardTokenHerd, scenario.QuickTokenHerd).Benchmark()
		},
	}
}
