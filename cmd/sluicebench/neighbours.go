package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const neighboursHelp = `Twenty fleets share a relay with TLS, a history and no limits. One of them disturbs
it in a different way for each row. Measures the others' questions, rows, requests,
exports, pages and history, and the relay's memory. A missed goal is reported, and
does not fail the run. The report is written to neighbours.md in the --out directory.

The rows are calm, which always runs, sockets, requests, history, questions, uploads,
exports, sessions, connections and filters.

   sluicebench neighbours --only sockets,requests
   sluicebench neighbours --relay old/sluice --out bench/out/old
   sluicebench neighbours --only exports --profile`

func neighboursEntry() entry {
	return entry{
		name: "neighbours", usage: "measure what one noisy fleet costs the others", help: neighboursHelp,
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `ROWS`"},
			&cmdline.DurationFlag{Name: flagStep, Value: fleetload.StandardNeighbours.Step, Usage: "`DURATION` of each row, which has 80 questions a second"},
			&cli.BoolFlag{Name: flagProfile, Usage: "also write profiles of the relay and the client, for each row"},
		},
		benchmark: func(cmd *cli.Command, o *runner.Options) (runner.Benchmark, error) {
			f := sizes(o, fleetload.StandardNeighbours, fleetload.QuickNeighbours)
			if err := applyFleetFlags(cmd, o, &f); err != nil {
				return runner.Benchmark{}, err
			}
			return f.Neighbours()
		},
	}
}
