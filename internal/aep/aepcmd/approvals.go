package aepcmd

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Flags of approvals. All but the formats are the route's parameters, with a hyphen for an underscore.
const (
	flagApprovalsSince       = "since"
	flagApprovalsAskedSince  = "asked-since"
	flagApprovalsAskedBefore = "asked-before"
	flagApprovalsState       = "state"
	flagApprovalsBy          = "by"
	flagApprovalsSession     = "session"
	flagApprovalsKey         = "key"
	flagApprovalsJSON        = "json"
	flagApprovalsCSV         = "csv"
)

const approvalsHelp = `List the questions that were asked with a key: their text, who answered what
and when, and when a worker took the answer. The latest change comes last:

   sluice approvals --since 1h
   sluice approvals --state answered --json
   sluice approvals --asked-since 2026-10-01 --asked-before 2027-01-01 --csv
   sluice approvals --by ada --session refunds

A TIME is an age such as 2d, an RFC 3339 time, or a date, which begins at this
machine's midnight. A question must match all the flags given.

SESSION is the asking session. STATE is one of:

   open       nobody has answered
   answered   the answer waits for a worker
   taken      a worker has the answer
   denied     a person has said no
   expired    the timeout came before an answer, or before its take
   withdrawn  by a person's Stop, or else by the asker or a session's deletion
   void       a backup was restored

The list also says who may answer, who has denied or stopped a question, and whose
earlier answers were set aside. A 1.13 relay tells none of that, and selects only
by --since and --state; with another selector, the command fails.

The token needs the right "observe". It sees what its fleet, filter and ceiling
allow. A question that changes during a long listing may appear twice; the
later line counts. Times are in UTC, except in the table. In CSV, a text that
looks like a formula gets an apostrophe, a line break is \n, and a backslash is
doubled. Only JSON has each text exactly.

Exit codes: 0 listed (even if there are none), 1 failed, so that the list may be
incomplete, 78 usage.`

func (a *app) approvalsCommand() *cli.Command {
	return &cli.Command{
		Name:        "approvals",
		Usage:       "list kept questions, with who answered what and when",
		Description: approvalsHelp,
		Flags: append(cmdline.RelayFlags(),
			&cli.StringFlag{Name: flagApprovalsSince, Usage: "only questions that changed since this `TIME`", DefaultText: "all"},
			&cli.StringFlag{Name: flagApprovalsAskedSince, Usage: "only questions first asked at or after this `TIME`", DefaultText: "all", OnlyOnce: true},
			&cli.StringFlag{Name: flagApprovalsAskedBefore, Usage: "only questions first asked before this `TIME`", DefaultText: "all", OnlyOnce: true},
			&cli.StringFlag{Name: flagApprovalsState, Usage: "only questions in this `STATE`", DefaultText: "any"},
			&cli.StringFlag{Name: flagApprovalsBy, Usage: "only questions that `NAME` has answered or stopped", DefaultText: "anybody", OnlyOnce: true},
			&cli.StringFlag{Name: flagApprovalsSession, Usage: "only questions that the session `ID` has asked", DefaultText: "any", OnlyOnce: true},
			&cli.StringFlag{Name: flagApprovalsKey, Usage: "only questions with this `KEY`", DefaultText: "any", OnlyOnce: true},
			&cli.BoolFlag{Name: flagApprovalsJSON, Usage: "print each question as one line of JSON"},
			&cli.BoolFlag{Name: flagApprovalsCSV, Usage: "print CSV"},
		),
		Action: a.runApprovals,
	}
}

func (a *app) runApprovals(ctx context.Context, cmd *cli.Command) error {
	query, err := approvalsQuery(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	var printPage func([]aep.Approval) error
	switch {
	case cmd.Bool(flagApprovalsJSON):
		printPage = approvalsAsJSON(a.JSONOut())
	case cmd.Bool(flagApprovalsCSV):
		printPage = approvalsAsCSV(a.Stdout)
	default:
		printPage = approvalsAsTable(a.Stdout)
	}
	var count, unreadable int
	for more := true; more; {
		page, err := fetchApprovals(ctx, relay, query)
		if err != nil {
			return fmt.Errorf("approvals: %w", err)
		}
		if err := printPage(page.Questions); err != nil {
			return err
		}
		count += len(page.Questions)
		unreadable += page.Unreadable
		more = page.More
		query.Set("page", page.Next)
	}
	if unreadable > 0 {
		return fmt.Errorf("approvals: the list lacks %s that the relay cannot read; see its log", units.Count(unreadable, "record"))
	}
	if count == 0 {
		fmt.Fprintln(a.Stderr, "sluice approvals: no kept question matches; the list has only those that were asked with a key")
	}
	return nil
}

// fetchApprovals gives each page its own timeout, so that a slow reader of the output causes none.
func fetchApprovals(ctx context.Context, relay *client.Relay, query url.Values) (aep.ApprovalPage, error) {
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	return sessions.FetchApprovals(ctx, relay, query)
}

// approvalsQuery checks the command line, and returns the route's parameters.
func approvalsQuery(cmd *cli.Command) (url.Values, error) {
	if cmd.Args().Present() {
		return nil, fmt.Errorf("%s takes no argument, got %q", cmd.FullName(), cmd.Args().First())
	}
	if cmd.Bool(flagApprovalsJSON) && cmd.Bool(flagApprovalsCSV) {
		return nil, fmt.Errorf("--%s cannot be combined with --%s", flagApprovalsJSON, flagApprovalsCSV)
	}
	query := url.Values{}
	times := map[string]time.Time{}
	for _, flag := range []string{flagApprovalsSince, flagApprovalsAskedSince, flagApprovalsAskedBefore} {
		if !cmd.IsSet(flag) {
			continue
		}
		text := cmd.String(flag)
		if day, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
			text = day.UTC().Format(time.RFC3339)
		}
		at, ok := units.ParseTime(text, time.Now(), units.Ages{})
		if !ok {
			return nil, fmt.Errorf("--%s %q is neither an age such as 2d, nor a date such as 2026-10-01, nor an RFC 3339 time", flag, text)
		}
		times[flag] = at
		query.Set(strings.ReplaceAll(flag, "-", "_"), text)
	}
	if end, ok := times[flagApprovalsAskedBefore]; ok && !times[flagApprovalsAskedSince].Before(end) {
		return nil, fmt.Errorf("--%s must be earlier than --%s", flagApprovalsAskedSince, flagApprovalsAskedBefore)
	}
	for _, flag := range []string{flagApprovalsBy, flagApprovalsSession, flagApprovalsKey} {
		if cmd.IsSet(flag) {
			query.Set(flag, cmd.String(flag))
		}
	}
	if state := cmd.String(flagApprovalsState); cmd.IsSet(flagApprovalsState) {
		if !slices.Contains(aep.ApprovalStates, state) {
			return nil, fmt.Errorf("--%s %q is not one of %s", flagApprovalsState, state, strings.Join(aep.ApprovalStates, ", "))
		}
		query.Set(flagApprovalsState, state)
	}
	return query, nil
}
