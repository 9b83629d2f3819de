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

// lookupOwnership returns a session's ownership from its summary or, if its first event is
// still waiting to be stored, from that event.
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

// Stamp returns the event as the fleet stores it. In a fleet with owners, the relay writes the
// session's owner (a person) and holder (if any) into the event, and removes any that the
// publisher wrote (R1711, R2520). Stamp may overwrite sc's state. It must be called after the
// event has been admitted, because only then is the owner settled. An additional earlier call
// is only an optimization, which leaves the later one less to do.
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
	begun := map[string]summary.Ownership{} // the sessions that this request begins
	for i, ev := range events {
		var owner, holder string
		switch ev.Class() {
		case aep.ClassForeign:
			owner = f.OwnerOf(ev.Session())
		case aep.ClassOrdinary:
			t := f.OwnershipOf(ev.Session())
			owner, holder = ownerFor(g, ev, t), holderFor(g, ev, t)
			if first, ok := begun[ev.Session()]; ok && !t.Exists {
				owner, holder = first.Owner, first.Holder
			} else if !t.Exists {
				begun[ev.Session()] = summary.Ownership{Owner: owner, Holder: holder}
			}
		}
		events[i] = sc.WithOwner(sc.WithHolder(ev, holder), owner)
	}
}

// ownerFor returns the owner to write into an ordinary event from g.
func ownerFor(g *auth.Grant, ev *aep.Event, t summary.Ownership) string {
	decided := t.Exists || t.Owner != ""
	if !decided && ev.IsUnowned() {
		return ""
	}
	// If somebody else has begun the session since this event was admitted, the event must not
	// carry that person's name.
	if !decided || !g.ActsAs(t.Owner) {
		return g.OwnerOfNew()
	}
	return t.Owner
}

// EachClaimOn calls visit for each socket that has claimed a session and is entitled to receive
// its commands (see claimCounts), until visit returns false. visit runs under the claims' lock,
// so it must not call methods of f.Claims.
func (f *Fleet) EachClaimOn(session string, visit func(*Claimant) bool) {
	f.EachClaimUnder(f.OwnershipOf(session), session, visit)
}

// EachClaimUnder calls visit for each socket that is entitled to receive a session's commands,
// like EachClaimOn. It is for a caller that has already looked up the session's ownership t,
// and needs the sockets to be judged by that same value.
func (f *Fleet) EachClaimUnder(t summary.Ownership, session string, visit func(*Claimant) bool) {
	f.Claims.EachOf(session, func(k *Claimant) bool { return !f.claimCounts(k, session, t) || visit(k) })
}

// claimCounts reports whether k's claim gets commands and is listed (R1713, R2521, R2523).
// The caller holds the claim's lock.
func (f *Fleet) claimCounts(k *Claimant, session string, t summary.Ownership) bool {
	return actsFor(k.Grant, t) && !f.hasLostHold(k, session, t)
}

// OwnerBehind returns the person for whom the agent on socket k works, or "". Only a sender who
// may answer for that person may send k a command other than cancel or pause. The person is
// normally the session's owner. But a deletion, a restore or a restart can make the relay
// forget the owner while that person's agent is still waiting for an answer. The person who
// would own a new session begun with k's grant then counts as the owner (R2525), unless the
// session began before owners were turned on, or k holds it and has asked for no owner
// (R4970). The caller holds the claim's lock.
func (f *Fleet) OwnerBehind(k *Claimant, t summary.Ownership) string {
	precedesSetting := t.Exists && t.Stamp == history.Unstamped
	choseNoOwner := k.WaivesOwner.Load() && t.Exists && t.Holder == k.Grant.Holder()
	if t.Owner != "" || precedesSetting || choseNoOwner || !f.HasOwners() {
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
