package aepcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// likelyIDBytes is the length of a ULID. A name that long is seldom a prefix or a project.
const likelyIDBytes = 26

// errNoSession marks a name that fits no session, or a list that cannot be had.
var errNoSession = errors.New("no session")

// findSession returns the one session that a name means: its ID, a prefix of that,
// or its project. An ambiguous name is a usage error, after the candidates.
func (a *app) findSession(ctx context.Context, cmd *cli.Command, name string) (sessions.Session, error) {
	list, err := a.listFor(ctx, cmd, name)
	if err != nil {
		return sessions.Session{}, err
	}
	return a.chooseSession(cmd, list, name)
}

// findTarget is findSession for a command, where a prefix counts only for a
// generated ID (R1550). Other IDs that start with the name still make it ambiguous.
func (a *app) findTarget(ctx context.Context, cmd *cli.Command, name string) (sessions.Session, error) {
	list, err := a.listFor(ctx, cmd, name)
	if err != nil {
		return sessions.Session{}, err
	}
	return a.chooseTarget(cmd, list, name)
}

// chooseTarget is findTarget for a list from listFor.
func (a *app) chooseTarget(cmd *cli.Command, list sessions.List, name string) (sessions.Session, error) {
	found := list.Named(name)
	if len(found) > 0 && !slices.ContainsFunc(found, func(s sessions.Session) bool { return s.AnswersTo(name) }) {
		fmt.Fprintf(a.Stderr, "%s: %q is only the start of %q; give the whole ID, unless it is a generated one such as a UUID\n",
			cmd.FullName(), name, found[0].Name)
		list = sessions.List{}
	}
	return a.chooseSession(cmd, list, name)
}

// listFor lists the sessions whose ID is name, or all if there are none.
func (a *app) listFor(ctx context.Context, cmd *cli.Command, name string) (sessions.List, error) {
	ctx = client.WithTurns(ctx)
	listAll := func(ctx context.Context) (sessions.List, error) {
		return a.fetchCurrent(ctx, cmd, sessions.NoLimit, sessionsTimeout)
	}
	if len(name) < likelyIDBytes { // the list may well be needed, so it starts now
		all := client.Start(ctx, listAll)
		defer all.Stop()
		listAll = func(context.Context) (sessions.List, error) { return all.Wait() }
	}
	list, err := a.fetchSessions(ctx, cmd, sessions.Query{Only: name, Since: sessions.SinceEver, Limit: offeredSessions}, offerTimeout)
	if err == nil && len(list.Sessions) == 0 {
		list, err = listAll(ctx)
	}
	if err != nil {
		return list, fmt.Errorf("%w can be looked up: %w", errNoSession, err)
	}
	return list, nil
}

// chooseSession returns the one session of list that a name means.
func (a *app) chooseSession(cmd *cli.Command, list sessions.List, name string) (s sessions.Session, err error) {
	found := list.Named(name)
	switch {
	case len(found) == 0:
		return s, fmt.Errorf("the relay holds %w %q: see sluice sessions", errNoSession, name)
	case !slices.ContainsFunc(found, func(s sessions.Session) bool { return s.Name != name }):
		return found[0], nil // the relay decides between fleets
	case len(found) > 1:
		a.showSessions(found[:min(len(found), offeredSessions)]...)
		return s, cmdline.UsageError{Err: fmt.Errorf("%q is ambiguous: it fits %d sessions; give more of the ID", name, len(found))}
	case list.Missed != nil:
		return s, cmdline.UsageError{Err: fmt.Errorf("cannot tell which session %q means, so give the whole ID: %w", name, list.Doubt())}
	}
	fmt.Fprintf(a.Stderr, "%s: %q is session %s\n", cmd.FullName(), name, describeSession(found[0]))
	return found[0], nil
}

// showSessions prints a table on standard error.
func (a *app) showSessions(list ...sessions.Session) {
	fmt.Fprintf(a.Stderr, "%s\n", sessions.List{Sessions: list}.AppendTable(nil, cmdline.Look(a.Stderr, false), time.Now()))
}

// describeSession returns a session's ID and origin, safe for a terminal.
func describeSession(s sessions.Session) string {
	return render.Escape(strings.TrimSpace(s.Name + " " + s.Phrase()))
}
