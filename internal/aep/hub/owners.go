package hub

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// HasOwners reports whether the fleet's sessions have owners now (R1710).
func (f *Fleet) HasOwners() bool { return f.auth.HasOwners(f.Name) }

// OwnerOf returns the owner of a session, or "".
func (f *Fleet) OwnerOf(session string) string {
	if !f.HasOwners() {
		return ""
	}
	owner, _ := summary.OwnerAmong(session, f.lookupOwner)
	return owner
}

// lookupOwner also knows the sessions whose first event waits for the history.
func (f *Fleet) lookupOwner(name string) (owner string, exists bool) {
	if owner, exists = f.Summaries.Owner(name); exists {
		return owner, true
	}
	if first := f.opening.first(name); first != nil {
		return first.Owner(), true
	}
	return f.Summaries.Owner(name) // it may just have been stored
}

// ownerRefusal returns why g may not publish ev into its owner's session, or "" (R1713).
func (f *Fleet) ownerRefusal(g *auth.Grant, ev *aep.Event) string {
	if ev.Class() != aep.ClassOrdinary {
		return ""
	}
	if owner := f.OwnerOf(ev.Session()); !g.ActsAs(owner) {
		return fmt.Sprintf("the session belongs to %q, and only its owner may publish into it", owner)
	}
	return ""
}

// Stamp returns the event as the fleet stores it: with its session's owner, and with no
// other (R1711). It may scan with sc. Call it after admission; an earlier call
// only saves that one work.
func (f *Fleet) Stamp(sc *aep.Scanner, g *auth.Grant, ev *aep.Event) *aep.Event {
	if !f.HasOwners() {
		return ev
	}
	var owner string
	switch ev.Class() {
	case aep.ClassForeign:
		owner = f.OwnerOf(ev.Session())
	case aep.ClassOrdinary:
		var decided bool
		owner, decided = summary.OwnerAmong(ev.Session(), f.lookupOwner)
		// A session that somebody else has taken since admission must not lend its owner's name.
		if !decided || !g.ActsAs(owner) {
			owner = g.OwnerOfNew()
		}
	}
	return sc.WithOwner(ev, owner)
}

// StampAll is Stamp for the events of a request, in place.
func (f *Fleet) StampAll(sc *aep.Scanner, g *auth.Grant, events []*aep.Event) {
	for i, ev := range events {
		events[i] = f.Stamp(sc, g, ev)
	}
}

// EachClaimOn calls visit for the claims on a session that count, until it returns false.
// Those of anybody but its owner do not (R1713). visit must not use the claims.
func (f *Fleet) EachClaimOn(session string, visit func(*Claimant) bool) {
	owner := f.OwnerOf(session)
	f.Claims.EachOf(session, func(k *Claimant) bool { return !k.Grant.ActsAs(owner) || visit(k) })
}

// AnswersFor returns the patterns of the owners whose sessions g may answer, and false if
// owners do not limit it (R1715).
func (h *Hub) AnswersFor(g *auth.Grant) (patterns []string, limited bool) {
	if g.AllFleets || !h.Auth.HasOwners(g.Fleet) {
		return nil, false
	}
	if person := g.Person(); person != "" {
		patterns = append(patterns, person)
	}
	return append(patterns, g.AnswersFor...), true
}
