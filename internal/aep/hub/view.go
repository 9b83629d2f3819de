package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Narrow limits the filter and ceiling that a client asks for to its grant
// (R622).
func Narrow(g *auth.Grant, filter *aep.Filter, ceiling aep.Ceiling) (*aep.Filter, aep.Ceiling) {
	if g.Capture != aep.NoCeiling && (ceiling == aep.NoCeiling || g.Capture < ceiling) {
		ceiling = g.Capture
	}
	return entry.Shared(filter.And(g.Filter), nil), ceiling
}

// Confine returns a subscription's selector, which picks its events, and its plan for replaying
// buffered events. It restricts the subscription to the fleets that g may see, and keeps the
// replay from revealing anything about events outside g's filter. own is g's fleet, and filter
// is the client's filter, which Narrow has already limited to g.
func (h *Hub) Confine(g *auth.Grant, own *Fleet, filter *aep.Filter, plan fanout.Plan) (fanout.Selector, fanout.Plan) {
	plan.Sources = func() (sources []*session.Buffers) {
		for _, f := range h.FleetsOf(g) {
			sources = append(sources, f.Buffers)
		}
		return sources
	}
	if plan.All || plan.Resume != nil {
		plan.Candidates = filter.Candidates()
	}
	if g.Filter != nil {
		plan.Permit = entry.PermitOf(g.Filter)
	}
	if g.AllFleets {
		return entry.SelectorOf(filter), plan
	}
	return entry.SelectorIn(own.Key, own.Name, filter), plan
}
