package aepcmd

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/sessions"
	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Flags of usage. The first four are the route's parameters.
const (
	flagUsageSince = "since"
	flagUsageUntil = "until"
	flagUsageBy    = "by"
	flagUsageFleet = "fleet"
	flagUsageJSON  = "json"
	flagUsageCSV   = "csv"
)

const usageHelp = `Add up the tokens and the cost that agents have reported:

   sluice usage
   sluice usage --since 30d --by project,person
   sluice usage --since 2026-01-01 --until 2026-01-31 --by day,model --csv

The relay keeps a total for each UTC day on which it stored the events, so only
whole days count. 30d is today and the 29 days before it.

Sluice has no price list. Tokens whose agent reports no cost are counted apart,
and currencies are never added up. Each answer says since when the totals are
complete. A name is "-" if the agent sent none, and "other" beyond the relay's
bounds. In CSV, a name that looks like a formula gets an apostrophe.

The token needs the right "observe", no filter, and a capture level above none.

Exit codes: 0 printed, 1 failed or the totals may be old, 78 usage.`

func (a *app) usageCommand() *cli.Command {
	return &cli.Command{
		Name:        "usage",
		Usage:       "add up tokens and cost by project, person, agent, model or day",
		Description: usageHelp,
		Flags: append(cmdline.RelayFlags(),
			&cli.StringFlag{Name: flagUsageSince, DefaultText: "30 days in all", Usage: "begin this `AGE` ago, or on a date such as 2026-01-31"},
			&cli.StringFlag{Name: flagUsageUntil, Usage: "end with this `DATE`", DefaultText: "today"},
			&cli.StringFlag{Name: flagUsageBy, Value: breakdown.DefaultBy, Usage: "comma-separated `NAMES` of a row: day, fleet, project, person, agent, model"},
			&cli.StringFlag{Name: flagUsageFleet, Usage: "only this `FLEET`, for a token that reads all"},
			&cli.BoolFlag{Name: flagUsageJSON, Usage: "print JSON"},
			&cli.BoolFlag{Name: flagUsageCSV, Usage: "print CSV"},
		),
		Action: a.runUsage,
	}
}

func (a *app) runUsage(ctx context.Context, cmd *cli.Command) error {
	query, err := usageQuery(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	answer, err := sessions.FetchUsage(ctx, relay, query)
	if err != nil {
		return fmt.Errorf("usage: %w", err)
	}
	switch {
	case cmd.Bool(flagUsageJSON):
		_, err = a.JSONOut().Write(answer.Text(breakdown.JSON))
	case cmd.Bool(flagUsageCSV):
		_, err = a.Stdout.Write(answer.Text(breakdown.CSV))
		for _, note := range answer.Notes() {
			fmt.Fprintln(a.Stderr, "sluice usage:", note)
		}
	default:
		_, err = a.Stdout.Write(answer.Text(breakdown.Table))
	}
	if err == nil && answer.Outdated != "" {
		return fmt.Errorf("usage: the totals may be old: %s", termsafe.Replace(answer.Outdated, '?'))
	}
	return err
}

// usageQuery checks the command line, and returns the route's parameters.
func usageQuery(cmd *cli.Command) (url.Values, error) {
	parameters := []string{flagUsageSince, flagUsageUntil, flagUsageBy, flagUsageFleet}
	if err := cmdline.NotEmpty(cmd, parameters...); err != nil {
		return nil, err
	}
	if cmd.Args().Present() {
		return nil, fmt.Errorf("%s takes no argument, got %q", cmd.FullName(), cmd.Args().First())
	}
	if cmd.Bool(flagUsageJSON) && cmd.Bool(flagUsageCSV) {
		return nil, fmt.Errorf("--%s cannot be combined with --%s", flagUsageJSON, flagUsageCSV)
	}
	query := url.Values{}
	for _, name := range parameters {
		if value := cmd.String(name); value != "" {
			query.Set(name, value)
		}
	}
	if _, err := breakdown.ParseQuery(query.Get, time.Now()); err != nil {
		return nil, fmt.Errorf("--%w", err)
	}
	return query, nil
}
