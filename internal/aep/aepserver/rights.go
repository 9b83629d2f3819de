package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

// missingRight returns the reason for refusing a token without a right.
func missingRight(r auth.Right) string { return "the token does not have the right to " + r.String() }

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
	f.claims.eachOf(session, func(k *claimant) bool {
		foreign = !k.claimWithin(filter, session)
		return !foreign
	})
	return foreign
}

// claimWithin reports whether k's claim on a session without buffered events is
// within a grant's filter. The caller holds the claim's lock.
func (k *claimant) claimWithin(filter *aep.Filter, session string) bool {
	own := k.filter
	return own != nil && own.Canonical() == filter.Canonical() || filter.MatchClaim(session, k.hello.Agent)
}

// mayClaim reports whether an agent may claim a session by listing it in its hello
// (R645).
func (f *fleet) mayClaim(g *auth.Grant, agent, session string) bool {
	filter := g.Filter
	switch {
	case !g.Can(auth.Publish):
		return false
	case filter == nil:
		return true
	case f.firstEvent(session) == nil && !filter.MatchClaim(session, agent):
		return false
	}
	return !f.isForeign(filter, session)
}

// reachableBy reports whether a command under a grant's filter, which may be nil,
// can use k's claim. first is the session's firstEvent. The caller holds the
// claim's lock.
func (k *claimant) reachableBy(filter *aep.Filter, session string, first *aep.Event) bool {
	if first == nil {
		return filter == nil || k.claimWithin(filter, session)
	}
	own := k.filter // k may have claimed the name before its owner used it
	return (filter == nil || filter.MatchOwner(first)) && (own == nil || own.MatchOwner(first))
}

// visibleTo reports whether lists show k's claim under a grant's filter, which
// may be nil (R648). The caller holds the claim's lock.
func (k *claimant) visibleTo(filter *aep.Filter, f *fleet, session string) bool {
	if filter == nil {
		return true
	}
	first := f.firstEvent(session)
	return k.reachableBy(filter, session, first) && (!filter.TestsKind() || first != nil && filter.Match(first))
}

// eachClaim calls visit for every claim that g may see, until it returns false.
// visit must not use the claims. Any goroutine.
func (h *fleetHub) eachClaim(g *auth.Grant, visit func(session string, k *claimant) bool) {
	for _, f := range h.fleetsOf(g) {
		if !f.claims.each(func(session string, k *claimant) bool {
			return !k.visibleTo(g.Filter, f, session) || visit(session, k)
		}) {
			return
		}
	}
}
