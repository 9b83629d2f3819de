package aepserver

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

var errRepeatedToken = errors.New("the Authorization header or the access_token parameter is repeated with another token")

// authenticate returns the grant of a request's token (R40).
func (s *Surface) authenticate(x *serve.Exchange) (*auth.Grant, error) {
	h := x.Head
	header, ok := h.Authorization()
	if s.cfg.Auth.Enabled() && (!ok || http1.RepeatedQuery(h.RawQuery, "access_token") != "") {
		return nil, errRepeatedToken
	}
	token, _ := http1.QueryValue(h.RawQuery, "access_token")
	return s.cfg.Auth.Authenticate(header, token, x.Now())
}

// tokenFault returns the code by which clients tell why a token is not valid.
func tokenFault(err error) string {
	switch {
	case errors.Is(err, auth.ErrExpired):
		return cutExpired
	case errors.Is(err, auth.ErrRevoked):
		return cutRevoked
	}
	return aep.CodeUnauthorized
}

// refuseToken answers 401 with the reason (R640).
func refuseToken(x *serve.Exchange, err error, keepAlive bool) {
	body := aep.AppendDenied(nil, tokenFault(err), -1, err.Error())
	x.Respond(&http1.Response{Status: 401, Fields: unauthorizedFields, Body: body, KeepAlive: keepAlive})
}

func missingRight(r auth.Right) string { return "the token does not have the right to " + r.String() }

// forbid answers 403. line is the refused event's, or -1.
func forbid(x *serve.Exchange, line int, reason string) {
	respond(x, 403, jsonCORSFields, aep.AppendDenied(nil, aep.CodeUnauthorized, line, reason))
}

// permitted reports whether g has a right. If not, it answers 403 (R641).
func permitted(x *serve.Exchange, g *auth.Grant, r auth.Right) bool {
	if !g.Can(r) {
		forbid(x, -1, missingRight(r))
	}
	return g.Can(r)
}

// mayObserve reports whether k has the right to observe. If not, it refuses the
// current frame.
func (k *socket) mayObserve() bool {
	if k.grant.Can(auth.Observe) {
		return true
	}
	idRaw, _ := k.w.scanner.RawMember("id")
	k.refuse(&aep.ErrorFrame{Code: aep.CodeUnauthorized, IDRaw: idRaw, Detail: missingRight(auth.Observe)})
	return false
}

// firstEvent returns the lowest buffered event of a session, else the first that
// waits for the history, or nil. It decides whose the session is (R644):
// publishers write every attribute, so a later event or a command proves nothing.
func (f *fleet) firstEvent(session string) *aep.Event {
	e := f.buffers.First(session)
	if e == nil {
		if ev := f.opening.first(session); ev != nil {
			return ev
		}
		if e = f.buffers.First(session); e == nil { // it may just have been stored
			return nil
		}
	}
	ev, _ := entry.Unwrap(e.Event)
	return ev
}

// publishRefusal returns why g may not publish ev, or "" (R643).
func (f *fleet) publishRefusal(g *auth.Grant, ev *aep.Event) string {
	switch {
	case !g.Can(auth.Publish):
		return missingRight(auth.Publish)
	case g.Filter == nil:
	case !g.Filter.Match(ev):
		return "the event does not match the token's filter"
	case !g.Filter.AllowsSource(ev.Source()):
		return "the event's source names an agent or session outside the token's filter"
	case f.isForeign(g.Filter, ev.Session()):
		return "the session belongs to an agent outside the token's filter"
	}
	return ""
}

// isForeign reports whether a session is in use outside a grant's filter.
func (f *fleet) isForeign(filter *aep.Filter, session string) (foreign bool) {
	if first := f.firstEvent(session); first != nil {
		return !filter.MatchOwner(first)
	}
	f.claims.eachOf(session, func(k *socket) bool {
		foreign = !k.claimWithin(filter, session)
		return !foreign
	})
	return foreign
}

// claimWithin reports whether k's claim on a session without buffered events is
// within a grant's filter. The caller holds the claim's lock.
func (k *socket) claimWithin(filter *aep.Filter, session string) bool {
	own := k.claimed.filter
	return own != nil && own.Canonical() == filter.Canonical() || filter.MatchClaim(session, k.greeting.Load().Agent)
}

// mayClaim reports whether k may claim a session by listing it in its hello
// (R645).
func (k *socket) mayClaim(session string) bool {
	filter := k.grant.Filter
	switch {
	case !k.grant.Can(auth.Publish):
		return false
	case filter == nil:
		return true
	case k.fleet.firstEvent(session) == nil && !filter.MatchClaim(session, k.greeting.Load().Agent):
		return false
	}
	return !k.fleet.isForeign(filter, session)
}

// reachableBy reports whether a command under a grant's filter, which may be nil,
// can use k's claim. first is the session's firstEvent. The caller holds the
// claim's lock.
func (k *socket) reachableBy(filter *aep.Filter, session string, first *aep.Event) bool {
	if first == nil {
		return filter == nil || k.claimWithin(filter, session)
	}
	own := k.claimed.filter // k may have claimed the name before its owner used it
	return (filter == nil || filter.MatchOwner(first)) && (own == nil || own.MatchOwner(first))
}

// visibleTo reports whether lists show k's claim under a grant's filter, which
// may be nil (R648). The caller holds the claim's lock.
func (k *socket) visibleTo(filter *aep.Filter, session string) bool {
	if filter == nil {
		return true
	}
	first := k.fleet.firstEvent(session)
	return k.reachableBy(filter, session, first) && (!filter.TestsKind() || first != nil && filter.Match(first))
}

// eachClaim calls visit for every claim that g may see, until it returns false.
// visit must not use the claims. Any goroutine.
func (s *Surface) eachClaim(g *auth.Grant, visit func(session string, k *socket) bool) {
	for _, f := range s.fleetsOf(g) {
		if !f.claims.each(func(session string, k *socket) bool {
			return !k.visibleTo(g.Filter, session) || visit(session, k)
		}) {
			return
		}
	}
}
