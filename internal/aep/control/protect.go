package control

import "github.com/sluice-relay/sluice/internal/aep/hub"

// ReportClaim tells a fleet's summaries and buffers whether a session is claimed, here or on
// a node that is mirrored (R1641). Two callers may overtake each other, so each checks
// afterwards that what it has said still holds.
func (r *Router) ReportClaim(f *hub.Fleet, session string) {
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

// reportAllClaims follows an answer that has hashes in place of names.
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

// forgetRemoteClaims follows the end of a mirror.
func (r *Router) forgetRemoteClaims() {
	for _, f := range r.hub.All() {
		r.reportEndedClaims(f)
	}
}
