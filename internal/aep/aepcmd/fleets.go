package aepcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const flagFleetsJSON = "json"

const fleetsHelp = `List the events, bytes, open connections and refusals of each fleet:

   sluice fleets
   sluice fleets --json

The counts are those of the node that answers, since it started. For a cluster
or a longer period, add up the metrics, such as sluice_fleet_events_total.

The token needs the right "observe" or "operate", and no filter. A customer's
token shows only its own fleet.

Exit codes: 0 printed, 1 failed, 78 usage.`

func (a *app) fleetsCommand() *cli.Command {
	return &cli.Command{
		Name:        "fleets",
		Usage:       "list what each fleet uses",
		Description: fleetsHelp,
		Flags: append(cmdline.RelayFlags(),
			&cli.BoolFlag{Name: flagFleetsJSON, Local: true, Usage: "print one JSON object per fleet"},
		),
		Action:   a.runFleets,
		Commands: []*cli.Command{a.fleetsEraseCommand()},
	}
}

func (a *app) runFleets(ctx context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() {
		return cmdline.UsageError{Err: fmt.Errorf("%s takes no argument, got %q", cmd.FullName(), cmd.Args().First())}
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	fleets, err := sessions.FetchFleets(ctx, relay)
	if err != nil {
		return fmt.Errorf("fleets: %w", err)
	}
	if !cmd.Bool(flagFleetsJSON) {
		return printFleets(a.Stdout, fleets)
	}
	out := json.NewEncoder(a.JSONOut())
	for _, f := range fleets {
		if err := out.Encode(f); err != nil {
			return err
		}
	}
	return nil
}

func printFleets(w io.Writer, fleets []auth.FleetCounts) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "FLEET\tEVENTS\tBYTES\tCONNECTIONS\tREFUSALS")
	for _, f := range fleets {
		fmt.Fprintf(table, "%s\t%d\t%s\t%d\t%d\n", termsafe.Replace(f.Fleet, '?'), f.Events, units.RoundSize(f.Bytes), f.Connections, f.Refusals)
	}
	return table.Flush()
}
