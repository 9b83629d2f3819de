package main

import (
	"context"
	"errors"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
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

func (a *app) neighboursCommand() *cli.Command {
	var failed error
	cmd := a.suite("neighbours", "measure what one noisy fleet costs the others", neighboursHelp,
		func(ctx context.Context, cmd *cli.Command, out io.Writer) error {
			var table *fleetload.Table
			table, failed = a.runNeighbours(ctx, cmd)
			if table == nil {
				return failed
			}
			return table.WriteMarkdown(out)
		},
		&cli.StringSliceFlag{Name: flagOnly, Usage: "run only these comma-separated `ROWS`"},
		&cmdline.DurationFlag{Name: flagStep, Value: fleetload.StandardNeighbours.Step, Usage: "`DURATION` of each row, which has 80 questions a second"},
		&cli.BoolFlag{Name: "profile", Usage: "also write profiles of the relay and the client, for each row"},
	)
	return failingAfterReport(cmd, &failed)
}

func (a *app) runNeighbours(ctx context.Context, cmd *cli.Command) (*fleetload.Table, error) {
	o := sheetOptions(cmd, fleetload.StandardNeighbours, fleetload.QuickNeighbours)
	o.Only = cmd.StringSlice(flagOnly)
	if cmd.IsSet(flagStep) {
		o.Step = cmd.Duration(flagStep)
	}
	r := recorderFor(cmd, &o)
	if err := a.applyFleetFlags(cmd, &o); err != nil {
		return nil, err
	}
	table, err := fleetload.Neighbours(ctx, o)
	if errors.Is(err, fleetload.ErrOptions) {
		return nil, cmdline.UsageError{Err: err}
	}
	return table, errors.Join(err, r.err)
}
