package aepserver

import (
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// Parts are what New has built a Surface from.
//
// The relay does not need them. They are for the tests of the parts' own packages, which
// drive a part through real requests and sockets, and then look at it directly.
type Parts struct {
	Config  *Config
	Hub     *hub.Hub
	Store   *store.Store
	Router  *control.Router
	Keeper  *keeper.Keeper
	Queries *listing.Queries
	Watches *listing.Watches
	Exports *otlpintake.Intake
}

// Parts returns the surface's own parts, not copies.
func (s *Surface) Parts() Parts {
	return Parts{
		Config:  &s.cfg,
		Hub:     s.hub,
		Store:   s.store,
		Router:  s.router,
		Keeper:  s.keeper,
		Queries: s.queries,
		Watches: s.watches,
		Exports: s.exports,
	}
}
