package control

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// ReportClaim tells a fleet's session summaries and replay buffers whether a session is
// claimed, meaning that an agent is connected to receive its commands. The agent may be on
// this node, or on another whose claims this node keeps a copy of (R1641). Concurrent calls
// could write their results in the wrong order, so each call checks the claims again after
// writing, and repeats if they have changed.
func (r *Router) ReportClaim(f *hub.Fleet, session string) {
	if aep.IsKeptSession(session) { // package keeper reports those
		return
	}
	claimed := r.isClaimed(f, session)
	for {
		f.Summaries.SetClaimed(session, claimed)
		if !claimed {
			f.Buffers.Release(session)
		}
		if r.isClaimed(f, session) == claimed {
			return
		}
		claimed = !claimed
	}
}

func (r *Router) isClaimed(f *hub.Fleet, session string) (claimed bool) {
	f.EachClaimOn(session, func(*hub.Claimant) bool {
		claimed = true
		return false
	})
	return claimed || r.mirror.Load().claimOn(f, session).Connected
}

// reportAllClaims rechecks, for each of a fleet's sessions, whether an agent on any node has
// claimed it (is connected to receive its commands), and records the changes. That is needed
// when the changed sessions are not known by name: after a node has stopped answering, or has
// sent its full list of claims, which has only hashes of the names.
func (r *Router) reportAllClaims(f *hub.Fleet) {
	r.reportEndedClaims(f)
	for _, session := range f.Summaries.UnclaimedNames() {
		if r.isClaimed(f, session) {
			r.ReportClaim(f, session)
		}
	}
}

func (r *Router) reportEndedClaims(f *hub.Fleet) {
	for _, session := range f.Summaries.ClaimedNames() {
		if !r.isClaimed(f, session) {
			r.ReportClaim(f, session)
		}
	}
}

// forgetRemoteClaims is called when this node stops mirroring the other nodes' claims. It
// marks the sessions that only they had claimed as unclaimed.
func (r *Router) forgetRemoteClaims() {
	for _, f := range r.hub.All() {
		r.reportEndedClaims(f)
	}
}
