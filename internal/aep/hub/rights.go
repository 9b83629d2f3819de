package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

// MissingRight returns the reason for refusing a token without a right.
func MissingRight(r auth.Right) string { return "the token does not have the right to " + r.String() }

// FirstEvent returns a session's buffered event with the lowest sequence, or else its first
// event that is waiting to be stored, or nil. For grants with a filter, this event decides
// access: the grant may use the session only if its filter covers this event (R644). Publishers
// can write any attribute, so a later event or a command proves nothing.
func (f *Fleet) FirstEvent(session string) *aep.Event {
	e := f.Buffers.First(session)
	if e == nil {
		if ev := f.opening.first(session); ev != nil {
			return ev
		}
		if e = f.Buffers.First(session); e == nil { // it may just have been stored
			return nil
		}
	}
	ev, _ := entry.Unwrap(e.Event)
	return ev
}

// visitFirstEvent calls visit with FirstEvent, and reports whether there is one. It spares the
// copy of a packed event, so visit may keep nothing.
func (f *Fleet) visitFirstEvent(session string, visit func(*aep.Event)) (found bool) {
	found = f.Buffers.VisitFirst(session, func(held stream.Event) {
		ev, _ := entry.Unwrap(held)
		visit(ev)
	})
	if found {
		return true
	}
	ev := f.FirstEvent(session)
	if ev != nil {
		visit(ev)
	}
	return ev != nil
}

// publishRefusal returns why g may not publish ev, or "" (R643).
func (f *Fleet) publishRefusal(g *auth.Grant, ev *aep.Event) string {
	switch {
	case !g.Can(auth.Publish):
		return MissingRight(auth.Publish)
	case aep.IsKeptSession(ev.Session()):
		return "only the relay publishes into the session of a kept question"
	case g.Filter == nil:
	case !g.Filter.Match(ev):
		return "the event does not match the token's filter"
	case !g.Filter.AllowsSource(ev.Source()):
		return "the event's source names an agent or session outside the token's filter"
	case f.isForeign(g.Filter, ev.Session()):
		return "the session belongs to an agent outside the token's filter"
	}
	return f.ownerRefusal(g, ev)
}

// isForeign reports whether a session is already used by an agent that a grant's filter does
// not cover.
func (f *Fleet) isForeign(filter *aep.Filter, session string) (foreign bool) {
	if f.visitFirstEvent(session, func(first *aep.Event) { foreign = !filter.MatchOwner(first) }) {
		return foreign
	}
	f.EachClaimOn(session, func(k *Claimant) bool {
		foreign = !k.claimWithin(filter, session)
		return !foreign
	})
	return foreign
}

// claimWithin reports whether socket k's claim on a session (its registration to receive the
// session's commands) falls within a grant's filter. It stands in for testing the session's
// first event when there is none, to decide whether the grant may publish into, claim or
// command the session. It is true if k's own grant has the same filter, or if the filter
// matches the session's name and k's agent. The caller holds the claim's lock.
func (k *Claimant) claimWithin(filter *aep.Filter, session string) bool {
	own := k.Grant.Filter
	return (own != nil && own.Canonical() == filter.Canonical()) || filter.MatchClaim(session, k.Hello.Agent)
}

// MayClaim reports whether an agent may claim a session by listing it in its hello
// (R645).
func (f *Fleet) MayClaim(g *auth.Grant, agent, session string) bool {
	filter := g.Filter
	switch {
	case !g.Can(auth.Publish):
		return false
	case aep.IsKeptSession(session):
		return false
	case !actsFor(g, f.OwnershipOf(session)):
		return false
	case filter == nil:
		return true
	case f.FirstEvent(session) == nil && !filter.MatchClaim(session, agent):
		return false
	}
	return !f.isForeign(filter, session)
}

// ReachableBy reports whether a command from a grant with this filter may be routed to socket
// k, which has registered for (claimed) the session's commands. filter may be nil. first is the
// session's FirstEvent. If there is one, both filter and the filter of k's own grant must cover
// it. The caller holds the claim's lock.
func (k *Claimant) ReachableBy(filter *aep.Filter, session string, first *aep.Event) bool {
	if first == nil {
		return filter == nil || k.claimWithin(filter, session)
	}
	own := k.Grant.Filter // k may have claimed the name before its owner used it
	return (filter == nil || filter.MatchOwner(first)) && (own == nil || own.MatchOwner(first))
}

// Reaches reports whether a command from a grant with this filter may be routed to socket k.
// Unlike [Claimant.ReachableBy], it also works for a session whose buffer has been evicted
// (R3200). It then uses the attributes that the summary lists as common to all the session's
// events, since the first event, which decides access, had those too.
func (f *Fleet) Reaches(filter *aep.Filter, k *Claimant, session string, first *aep.Event) bool {
	if reachable := k.ReachableBy(filter, session, first); reachable || first != nil {
		return reachable
	}
	common, known := f.Summaries.CommonAttributes(session)
	covers := func(by *aep.Filter) bool { return by == nil || by.MatchCommonOwner(session, common) }
	return known && covers(filter) && covers(k.Grant.Filter)
}

// visibleTo reports whether a client whose grant has this filter may see in lists that socket k
// claims the session, that is, receives its commands (R648). filter may be nil. The caller
// holds the claim's lock.
func (k *Claimant) visibleTo(filter *aep.Filter, f *Fleet, session string) bool {
	if !f.claimCounts(k, session, f.OwnershipOf(session)) {
		return false
	}
	if filter == nil {
		return true
	}
	first := f.FirstEvent(session)
	return f.Reaches(filter, k, session, first) && (!filter.TestsKind() || (first != nil && filter.Match(first)))
}

// EachClaim calls visit for every claim that g may see, until visit returns false. visit runs
// under the claims' lock, so it must not call methods of a fleet's Claims. Any goroutine.
func (h *Hub) EachClaim(g *auth.Grant, visit func(session string, k *Claimant) bool) {
	for _, f := range h.FleetsOf(g) {
		if !f.Claims.Each(func(session string, k *Claimant) bool {
			return !k.visibleTo(g.Filter, f, session) || visit(session, k)
		}) {
			return
		}
	}
}
