package aepserver

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// hubConfig is what the hub, and the packages above it, know of the relay.
type hubConfig struct {
	Auth    *auth.Auth
	Log     *slog.Logger
	Events  *stream.Log
	Rate    *limit.Rate      // ingest limit per client address, or nil
	Buffers *session.Buffers // of the default fleet; other fleets inherit its bounds
	Started time.Time
}

// fleetHub is the table of fleets. Lookups take no lock. Any goroutine.
type fleetHub struct {
	// Immutable after construction.
	*hubConfig
	summaries *summary.Set

	mu     sync.Mutex // held while a fleet is added
	byName sync.Map
	list   atomic.Pointer[[]*fleet] // append-only; the default fleet is first

	// Atomic.
	refused, overRate atomic.Int64
	retention         retention
}

// newHub returns a hub with the default fleet.
func newHub(cfg *hubConfig) *fleetHub {
	h := &fleetHub{hubConfig: cfg, summaries: summary.NewSet()}
	h.storedFleet(auth.DefaultFleet)
	return h
}

// hubCounters are what the hub has counted since it was made.
type hubCounters struct {
	EventsRefused    int64
	RateRefused      int64 // requests and events over an address's rate
	SessionsEvicted  int64
	SessionsReturned int64 // evicted sessions that were written again
	EventsTrimmed    int64 // events dropped from replay for the byte limit
	IDConflicts      int64 // events that reused an id with other content
}

// counters returns the current values.
func (h *fleetHub) counters() hubCounters {
	return hubCounters{
		EventsRefused:    h.refused.Load(),
		RateRefused:      h.overRate.Load(),
		SessionsEvicted:  h.retention.evicted.Load(),
		SessionsReturned: h.retention.returned.Load(),
		EventsTrimmed:    h.retention.trimmed.Load(),
		IDConflicts:      h.retention.conflicts.Load(),
	}
}

// countRefusal counts a request or an event that is dropped as invalid or forbidden.
func (h *fleetHub) countRefusal() { h.refused.Add(1) }
