package aepcmd

import (
	"cmp"
	"context"
	"errors"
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
	isMeant := func(s sessions.Session) bool {
		if o.Subject == "" {
			return s.OpenQuestions > 0
		}
		return slices.ContainsFunc(s.Open(), func(q render.Event) bool { return q.ID == o.Subject })
	}
	s, err := a.findTarget(ctx, cmd, o.Session)
	switch {
	case o.Type != publish.TypeRespond, errors.Is(err, errNoList), err != nil && !errors.Is(err, errNoSession):
		return s, err
	case isMeant(s), o.Subject != "" && err == nil && s.Name != o.Session: // the caller has yet to try that session
		return s, nil
	}
	asking := cmp.Or(s.Name, o.Session)
	list, listErr := a.fetchCurrent(ctx, cmd, sessions.NoLimit, sessionsTimeout)
	kept := slices.DeleteFunc(list.KeptFor(asking), func(k sessions.Session) bool {
		return !isMeant(k) || (err == nil && k.Fleet != s.Fleet)
	})
	switch {
	case listErr != nil, len(kept) == 0:
		return s, err
	case len(kept) > 1, o.Subject == "" && list.Doubt() != nil:
		a.showSessions(kept[:min(len(kept), offeredSessions)]...)
		return s, cmdline.UsageError{Err: fmt.Errorf("cannot tell which kept question of session %q you mean (%d are listed as open); "+
			"name its own session, as in: %s --%s %s", asking, len(kept), cmd.FullName(), orderSession, kept[0].Name)}
	}
	fmt.Fprintf(a.Stderr, "%s: the kept question of %q is in session %s\n", cmd.FullName(), asking, kept[0].Name)
	return kept[0], nil
}
