package aepcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// findTargetOf is findTarget for an order. If that answers a question which the named session does
// not have itself, it returns the session of the kept question that the named one has asked.
func (a *app) findTargetOf(ctx context.Context, cmd *cli.Command, o publish.Order) (sessions.Session, error) {
	if o.Type != publish.TypeRespond {
		return a.findTarget(ctx, cmd, o.Session)
	}
	list, err := a.listFor(ctx, cmd, o.Session)
	if err != nil {
		return sessions.Session{}, err
	}
	isOther := func(s sessions.Session) bool { return !hasQuestionOf(s, o) }
	// The asking session need not have a row, and its ID still counts before a project or a prefix.
	if kept := slices.DeleteFunc(list.KeptFor(o.Session), isOther); len(kept) > 0 {
		return a.chooseKept(cmd, o, list, kept)
	}
	s, err := a.chooseTarget(cmd, list, o.Session)
	isUntried := o.Subject != "" && s.Name != o.Session // the caller has yet to try that session
	if err != nil || isUntried || hasQuestionOf(s, o) {
		return s, err
	}
	list, err = a.fetchCurrent(ctx, cmd, sessions.NoLimit, sessionsTimeout)
	kept := slices.DeleteFunc(list.KeptFor(s.Name), func(k sessions.Session) bool { return isOther(k) || k.Fleet != s.Fleet })
	if err != nil || len(kept) == 0 {
		return s, nil
	}
	return a.chooseKept(cmd, o, list, kept)
}

// hasQuestionOf reports whether a session has an open question that an answer may be for.
func hasQuestionOf(s sessions.Session, o publish.Order) bool {
	if o.Subject == "" {
		return s.OpenQuestions > 0
	}
	return slices.ContainsFunc(s.Open(), func(q render.Event) bool { return q.ID == o.Subject })
}

// chooseKept returns the only one of kept, which are the questions of one asking session in list.
func (a *app) chooseKept(cmd *cli.Command, o publish.Order, list sessions.List, kept []sessions.Session) (sessions.Session, error) {
	first := kept[0]
	if len(kept) > 1 || (o.Subject == "" && list.Doubt() != nil) {
		a.showSessions(kept[:min(len(kept), offeredSessions)]...)
		return sessions.Session{}, cmdline.UsageError{Err: fmt.Errorf("cannot tell which kept question of session %q you mean (%d are listed as open); "+
			"name its own session, as in: %s --%s %s", first.Parent, len(kept), cmd.FullName(), orderSession, first.Name)}
	}
	fmt.Fprintf(a.Stderr, "%s: the kept question of %q is in session %s\n", cmd.FullName(), first.Parent, first.Name)
	return first, nil
}
