package hub

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// HasOwners reports whether the fleet's sessions have owners now (R1710).
func (f *Fleet) HasOwners() bool { return f.auth.HasOwners(f.Name) }

// CurrentStamp returns what [Fleet.Stamp] does to events now.
func (f *Fleet) CurrentStamp() history.Stamp {
	if f.HasOwners() {
		return history.StampedHolder
	}
	return history.Unstamped
}

// OwnerOf returns the owner of a session, or "".
func (f *Fleet) OwnerOf(session string) string { return f.OwnershipOf(session).Owner }

// OwnershipOf returns whose a session is, or the zero value in a fleet without owners.
func (f *Fleet) OwnershipOf(session string) summary.Ownership {
	if !f.HasOwners() {
		return summary.Ownership{}
	}
	t := summary.OwnershipAmong(session, f.lookupOwnership)
	if !t.Exists {
		t.Holder = f.connectedHolder(session)
	}
	return t
}

// lookupOwnership also knows the sessions whose first event waits for the history.
func (f *Fleet) lookupOwnership(name string) summary.Ownership {
	if t := f.Summaries.Ownership(name); t.Exists {
		return t
	}
	if first := f.opening.first(name); first != nil {
		return summary.Ownership{Exists: true, Stamp: history.StampedHolder, Owner: first.Owner(), Holder: first.Holder()}
	}
	return f.Summaries.Ownership(name) // it may just have been stored
}

// actsFor reports whether g may publish into and claim a session (R1713, R2521).
func actsFor(g *auth.Grant, t summary.Ownership) bool {
	return g.ActsAs(t.Owner) && g.ActsAsHolder(t.Holder)
}

// ownerRefusal returns why a session's owner or holder keeps g from publishing ev, or "".
func (f *Fleet) ownerRefusal(g *auth.Grant, ev *aep.Event) string {
	if ev.Class() != aep.ClassOrdinary {
		return ""
	}
	t := f.OwnershipOf(ev.Session())
	if !g.ActsAs(t.Owner) {
		return fmt.Sprintf("the session belongs to %q, and only its owner may publish into it", t.Owner)
	}
	return holderRefusal(g, ev, t)
}

// Stamp returns the event as the fleet stores it: with its session's owner and holder, and
// with no others (R1711, R2520). It may scan with sc. Call it after admission; an earlier call
// only saves that one work.
func (f *Fleet) Stamp(sc *aep.Scanner, g *auth.Grant, ev *aep.Event) *aep.Event {
	events := [...]*aep.Event{ev}
	f.StampAll(sc, g, events[:])
	return events[0]
}

// StampAll is Stamp for the events of a request, in place.
func (f *Fleet) StampAll(sc *aep.Scanner, g *auth.Grant, events []*aep.Event) {
	if !f.HasOwners() {
		return
	}
	begun := map[string]string{} // the holders of the sessions that this request begins
	for i, ev := range events {
		var owner, holder string
		switch ev.Class() {
		case aep.ClassForeign:
			owner = f.OwnerOf(ev.Session())
		case aep.ClassOrdinary:
			t := f.OwnershipOf(ev.Session())
			owner, holder = ownerFor(g, t), holderFor(g, ev, t)
			if first, ok := begun[ev.Session()]; ok && !t.Exists {
				holder = first
			} else if !t.Exists {
				begun[ev.Session()] = holder
			}
		}
		events[i] = sc.WithOwner(sc.WithHolder(ev, holder), owner)
	}
}

// ownerFor returns the owner whom an ordinary event of g names.
func ownerFor(g *auth.Grant, t summary.Ownership) string {
	decided := t.Exists || t.Owner != ""
	// A session that somebody else has taken since admission must not lend its owner's name.
	if !decided || !g.ActsAs(t.Owner) {
		return g.OwnerOfNew()
	}
	return t.Owner
}

// EachClaimOn calls visit for the claims on a session that count, until it returns false.
// visit must not use the claims.
func (f *Fleet) EachClaimOn(session string, visit func(*Claimant) bool) {
	f.EachClaimUnder(f.OwnershipOf(session), session, visit)
}

// EachClaimUnder is EachClaimOn for a caller that has the session's ownership, and relies on it.
func (f *Fleet) EachClaimUnder(t summary.Ownership, session string, visit func(*Claimant) bool) {
	f.Claims.EachOf(session, func(k *Claimant) bool { return !f.claimCounts(k, session, t) || visit(k) })
}

// claimCounts reports whether k's claim gets commands and is listed (R1713, R2521, R2523).
// The caller holds the claim's lock.
func (f *Fleet) claimCounts(k *Claimant, session string, t summary.Ownership) bool {
	return actsFor(k.Grant, t) && !f.hasLostHold(k, session, t)
}

// OwnerBehind returns the person for whom the sender of a command to k must answer, or "".
// A session may have lost its owner to a deletion, a restore or a restart, while that
// person's agent still waits. So an adapter's claim stands in for the owner (R2525). The
// caller holds the claim's lock.
func (f *Fleet) OwnerBehind(k *Claimant, t summary.Ownership) string {
	precedesSetting := t.Exists && t.Stamp == history.Unstamped
	if t.Owner != "" || precedesSetting || !f.HasOwners() {
		return t.Owner
	}
	return k.Grant.OwnerOfNew()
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
