package aepserver

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// fleet is the state that one fleet shares with no other. It is created on first
// use and lasts until the relay stops. Any goroutine.
type fleet struct {
	// Immutable after construction.
	name      string
	key       entry.FleetKey
	buffers   *session.Buffers
	summaries *summary.Table

	claims  claims
	opening opening
	ids     reportedIDs
	lines   retentionLines
	written limit.Buckets[struct{}] // for bytes_per_second

	// Atomic. A connection counts in the fleet that its grant publishes to.
	streams       atomic.Int64  // live SSE streams
	subscriptions atomic.Int64  // of WebSockets
	open          atomic.Int64  // WebSockets
	conflictAt    atomic.Uint64 // a stream.Pos; no later event was left out of the buffers for its id
}

// all returns the fleets, oldest first: shared, immutable.
func (h *fleetHub) all() []*fleet {
	if list := h.list.Load(); list != nil {
		return *list
	}
	return nil
}

// find returns nil if the fleet does not exist.
func (h *fleetHub) find(name string) *fleet {
	v, _ := h.byName.Load(name)
	f, _ := v.(*fleet)
	return f
}

// addLocked lists the fleet before publishers can find it, so that a reader of
// all fleets misses none that has events.
func (h *fleetHub) addLocked(name string, buffers *session.Buffers) *fleet {
	f := &fleet{name: name, key: entry.NthFleetKey(len(h.all())), buffers: buffers}
	f.lines.init()
	buffers.ExpectSkips(func(session string) bool { return summary.OriginOf(session).SkipsSeq() })
	f.summaries = h.summaries.NewTable(f.shownName(), func(shareBytes int64) { h.warnOfForgottenQuestions(f, shareBytes) })
	list := append(h.all(), f)
	h.list.Store(&list)
	h.byName.Store(name, f)
	return f
}

// shownName returns the name that lists show: none for the default fleet.
func (f *fleet) shownName() string {
	if f.name == auth.DefaultFleet {
		return ""
	}
	return f.name
}

// fleet returns the named fleet, creating it if necessary. The error is a
// message for the client. Any goroutine.
func (h *fleetHub) fleet(name string) (*fleet, error) {
	if f := h.find(name); f != nil {
		return f, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.find(name); f != nil {
		return f, nil
	}
	if most := h.Auth.MaxFleets(); h.placesTaken(name) >= most {
		return nil, fmt.Errorf("relay would hold more than %d fleets (max_fleets in SLUICE_ACCESS)", most)
	}
	return h.addLocked(name, h.buffersFor(name)), nil
}

// storedFleet is fleet without the limit, for events that the history has
// already accepted, and for a fleet that another node has.
func (h *fleetHub) storedFleet(name string) *fleet {
	if f := h.find(name); f != nil {
		return f
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.find(name); f != nil {
		return f
	}
	return h.addLocked(name, h.buffersFor(name))
}

// placesTaken returns how many places a new fleet cannot have. The fleets that
// the access file names keep theirs, so that signed tokens cannot crowd them out.
func (h *fleetHub) placesTaken(name string) int {
	taken := h.Auth.NamedFleets()
	if taken[name] {
		clear(taken)
	}
	for _, f := range h.all() {
		taken[f.name] = true
	}
	return len(taken)
}

// buffersFor returns the buffers of a new fleet, with the default bounds except
// where the access file sets others.
func (h *fleetHub) buffersFor(name string) *session.Buffers {
	if name == auth.DefaultFleet && h.Auth.FleetLimits(name).Buffers() == (auth.FleetLimits{}) {
		return h.Buffers
	}
	return session.New(h.boundsOf(name), h.Events)
}

func (h *fleetHub) boundsOf(name string) session.Config {
	limits, cfg := h.Auth.FleetLimits(name), h.Buffers.Config()
	cfg.EventsPerSession = cmp.Or(limits.BufferEvents, cfg.EventsPerSession)
	cfg.Sessions = cmp.Or(limits.MaxSessions, cfg.Sessions)
	cfg.Bytes = cmp.Or(limits.BufferBytes, auth.DefaultBufferBytes(name, cfg.Bytes))
	return cfg
}

// fleetsOf returns the existing fleets that g sees, oldest first: shared,
// immutable. Any goroutine.
func (h *fleetHub) fleetsOf(g *auth.Grant) []*fleet {
	if g.AllFleets {
		return h.all()
	}
	if f := h.find(g.Fleet); f != nil {
		return []*fleet{f}
	}
	return nil
}

// knows reports whether the fleet has a summary or a buffer of a session.
func (f *fleet) knows(name string) bool {
	_, ok := f.summaries.ExtentOf(name)
	return ok || f.buffers.Knows(name)
}
