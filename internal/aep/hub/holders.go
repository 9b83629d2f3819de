package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// holderRefusal returns why the exclusive use of a session keeps g from publishing ev, or "" (R2521).
func holderRefusal(g *auth.Grant, ev *aep.Event, t summary.Ownership) string {
	switch {
	case !g.ActsAsHolder(t.Holder):
		return "the session is exclusive: only the grant or subject that began it may publish into it"
	case t.Holder == "" && insistsOnHolding(g, ev, t):
		return "the event has " + aep.AttrExclusive + ", but its session began without it, so others may publish into it"
	}
	return ""
}

// insistsOnHolding reports whether ev may join a session that exists only if g holds it.
// Otherwise, whoever takes the name first after a restart would share the session unnoticed.
// A session from before the setting, or from a relay of 1.1.0, could not have a holder.
func insistsOnHolding(g *auth.Grant, ev *aep.Event, t summary.Ownership) bool {
	return t.Stamp == history.StampedHolder && !g.IsPlain() && ev.IsExclusive()
}

// holderFor returns the holder whom an ordinary event of g names. If somebody else has begun
// the session since admission, that is not the session's, which makes the event a stray (R2522).
func holderFor(g *auth.Grant, ev *aep.Event, t summary.Ownership) string {
	switch {
	case t.Holder != "" && g.ActsAsHolder(t.Holder):
		return t.Holder
	case !t.Exists && ev.IsExclusive(), insistsOnHolding(g, ev, t):
		return g.Holder()
	}
	return ""
}

// connectedHolder returns the holder of a session that has lost its summary, if its socket
// is still on this node, or "" (R2523).
func (f *Fleet) connectedHolder(session string) (holder string) {
	f.Holds.EachOf(session, func(k *Claimant) bool {
		holder = k.Grant.Holder()
		return false
	})
	return holder
}

// hasLostHold reports whether k has held a session that somebody else has since begun anew,
// as on another node. What people see there is not k's alone, so k must get no answer (R2523).
func (f *Fleet) hasLostHold(k *Claimant, session string, t summary.Ownership) bool {
	return t.Exists && t.Holder != k.Grant.Holder() && f.Holds.Has(session, k)
}
