package aepserver

import (
	"encoding/json"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

// getFleets implements GET /fleets, what each fleet uses on this node (R3505).
func (s *Surface) getFleets(x *serve.Exchange, g *auth.Grant) {
	if !s.guarded(x) {
		return
	}
	if !g.Can(auth.Operate) && !permitted(x, g, auth.Observe) {
		return
	}
	if g.Filter != nil {
		forbid(x, -1, "the counts cover a whole fleet, and this token has a filter")
		return
	}
	s.runInQueue(x, g, jsonType.Value, func(queue *listing.Queue) (body []byte, err error) {
		s.queries.InTurn(queue, func() { body, err = json.Marshal(s.fleetsSeenBy(g)) })
		return body, err
	})
}

func (s *Surface) fleetsSeenBy(g *auth.Grant) auth.FleetList {
	operatesAll := g.Can(auth.Operate) && g.Fleet == auth.DefaultFleet // as on the operator's page
	if g.AllFleets || operatesAll {
		return auth.FleetList{MaxFleets: s.cfg.Auth.MaxFleets(), Fleets: s.cfg.Auth.FleetCounts()}
	}
	list := auth.FleetList{Fleets: []auth.FleetCounts{}}
	if own, found := s.cfg.Auth.CountsOfFleet(g.Fleet); found {
		list.Fleets = append(list.Fleets, own)
	}
	return list
}
