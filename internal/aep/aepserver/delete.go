package aepserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// maxDeletedNameBytes is the longest session that an event can have (R109).
const maxDeletedNameBytes = 1024

// deletion is a permitted DELETE /sessions.
type deletion struct {
	fleet   *hub.Fleet
	session string
	members string       // of the response: what the relay held when the request came
	log     *slog.Logger // says who asked for what
}

// deleteSession implements DELETE /sessions (R808, R820 to R822). Loop only.
func (s *Surface) deleteSession(x *serve.Exchange, g *auth.Grant) {
	switch d := s.parseDeletion(x, g); {
	case d == nil:
	case s.store.Durable():
		s.findAndDelete(x, g, d)
	default:
		s.runInQueue(x, g, jsonType.Value, func(queue *listing.Queue) (body []byte, err error) {
			s.queries.InTurn(queue, func() {
				err = s.store.Delete(d.fleet, d.session, func(erasure string, _ error) { body = d.finish(erasure) })
			})
			return body, err
		})
	}
}

// findAndDelete deletes a session on a relay with a history. The response says which fleets had
// the session, so it first looks for summaries that are only on disk. If that lookup fails, the
// deletion still goes ahead.
func (s *Surface) findAndDelete(x *serve.Exchange, g *auth.Grant, d *deletion) {
	x.Keep()
	w := s.worker(x.Worker())
	fleets := s.hub.FleetsOf(g)
	mayBeCataloged := func(f *hub.Fleet) bool { return f.Summaries.HasCataloged() && !f.Knows(d.session) }
	if slices.ContainsFunc(fleets, mayBeCataloged) {
		err := s.store.FindCataloged(g.Fleet, fleets, d.session, func(cataloged []*hub.Fleet) {
			w.OnLoop(func() {
				d.members = s.whereHeld(g, d.fleet, d.session, cataloged)
				s.deleteDurably(w, x, d)
			})
		})
		if err == nil {
			return
		}
	}
	s.deleteDurably(w, x, d)
}

// deleteDurably stores the marker, and then blanks the session's kept questions.
func (s *Surface) deleteDurably(w *worker, x *serve.Exchange, d *deletion) {
	end := s.keeper.BeginDeletion(d.fleet.Name, d.session)
	answer := func(erasure string, err error) {
		end(err)
		w.OnLoop(func() {
			if err != nil {
				d.log.Warn("session deletion not confirmed", "error", err)
				unavailable(x, err.Error())
				return
			}
			respond(x, 200, queryFields, d.finish(erasure))
		})
	}
	err := s.store.Delete(d.fleet, d.session, func(erasure string, err error) {
		blank := func(context.Context) {
			records, err := s.keeper.DeleteSession(d.fleet, d.session)
			if records > 0 {
				d.members += fmt.Sprintf(`,"kept_questions":%d`, records)
			}
			answer(erasure, err)
		}
		switch {
		case err != nil, !s.keeper.IsEnabled():
			answer(erasure, err)
		case !s.keeper.Go(d.fleet.Name, blank):
			answer(erasure, errors.New(keeper.TooManyCalls))
		}
	})
	if err != nil {
		end(err)
		unavailable(x, err.Error())
	}
}

// parseDeletion returns nil if it has refused the request.
func (s *Surface) parseDeletion(x *serve.Exchange, g *auth.Grant) *deletion {
	if !s.guarded(x) || refuseRepeated(x, "session", "fleet") {
		return nil
	}
	name, _ := http1.QueryValue(x.Head.RawQuery, "session")
	fleetName, _ := http1.QueryValue(x.Head.RawQuery, "fleet")
	fleetName = cmp.Or(fleetName, g.Fleet)
	if reason := s.deletionRefusal(x.Head, g, fleetName, name); reason != "" {
		forbid(x, -1, reason)
		return nil
	}
	switch f := s.hub.Recall(strings.Clone(fleetName)); {
	case name == "" || len(name) > maxDeletedNameBytes:
		respond(x, 400, textCORSFields,
			fmt.Appendf(nil, "the query parameter session must have 1 to %d bytes (fixed limit)\n", maxDeletedNameBytes))
	case f == nil:
		respond(x, 400, textCORSFields, fmt.Appendf(nil, "the relay holds no events of fleet %.64q\n", fleetName))
	default:
		return &deletion{
			fleet: f, session: name, members: s.whereHeld(g, f, name, nil),
			log: s.cfg.Log.With("grant", g.Name, "fleet", f.Name, "session", termsafe.ForLog(name), "client", x.ClientAddr().String()),
		}
	}
	return nil
}

// deletionRefusal returns why a request may not delete a session, or "". The
// reason does not depend on what the relay holds.
func (s *Surface) deletionRefusal(h *http1.Head, g *auth.Grant, fleet, session string) string {
	_, tokenInURL := http1.QueryValue(h.RawQuery, "access_token")
	switch {
	case !s.cfg.Auth.Enabled() && h.Header("Origin") != nil: // AEP_ORIGINS does not go that far
		return "this relay has no token, so web pages cannot delete sessions"
	case s.cfg.Auth.Enabled() && tokenInURL:
		return "to delete a session, send the token in the Authorization header, not in the URL"
	case !g.Can(auth.Operate):
		return hub.MissingRight(auth.Operate)
	case !g.Sees(fleet):
		return "the token can delete only sessions of fleet " + g.Fleet
	case g.Filter != nil && !g.Filter.MatchesWholeSession(session):
		return "the token's filter does not cover the whole session"
	}
	return ""
}

// whereHeld returns the JSON members that say whether f has the session, and which of the
// other fleets that g sees have one of that name. cataloged lists the fleets that have its
// summary on disk.
func (s *Surface) whereHeld(g *auth.Grant, f *hub.Fleet, name string, cataloged []*hub.Fleet) string {
	knows := func(f *hub.Fleet) bool { return f.Knows(name) || slices.Contains(cataloged, f) }
	var others []string
	for _, other := range s.hub.FleetsOf(g) {
		if other != f && knows(other) {
			others = append(others, strconv.Quote(other.Name))
		}
	}
	return fmt.Sprintf(`"fleet":%q,"found":%t,"other_fleets":[%s]`, f.Name, knows(f), strings.Join(others, ","))
}

// finish logs the deletion and returns the body of the response.
func (d *deletion) finish(erasure string) []byte {
	d.log.Info("session deleted")
	return fmt.Appendf(nil, "{%s,%s}", d.members, erasure)
}
