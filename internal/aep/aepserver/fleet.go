package aepserver

import (
	"cmp"
	"fmt"
	"sync"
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

	claims    claims
	opening   opening
	exports   fleetExports
	replayers replayers
	lines     retentionLines
	written   limit.Buckets[struct{}] // for bytes_per_second

	// Atomic. A connection counts in the fleet that its grant publishes to.
	streams       atomic.Int64  // live SSE streams
	subscriptions atomic.Int64  // of WebSockets
	watches       atomic.Int64  // that see only this fleet
	open          atomic.Int64  // WebSockets
	conflictAt    atomic.Uint64 // a stream.Pos; no later event was left out of the buffers for its id
}

// fleets is the table of fleets. Lookups take no lock.
type fleets struct {
	mu     sync.Mutex // held while a fleet is added
	byName sync.Map
	list   atomic.Pointer[[]*fleet] // append-only; the default fleet is first

	summaries *summary.Set // immutable
}

func (t *fleets) all() []*fleet {
	if list := t.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (t *fleets) find(name string) *fleet {
	v, _ := t.byName.Load(name)
	f, _ := v.(*fleet)
	return f
}

// addLocked lists the fleet before publishers can find it, so that a reader of
// all fleets misses none that has events.
func (s *Surface) addLocked(name string, buffers *session.Buffers) *fleet {
	t := &s.fleets
	f := &fleet{name: name, key: entry.NthFleetKey(len(t.all())), buffers: buffers}
	f.lines.init()
	f.exports.slots, f.exports.latest = newExportSlots(), map[string]*sessionTurn{}
	buffers.ExpectSkips(func(session string) bool { return summary.OriginOf(session).SkipsSeq() })
	f.summaries = t.summaries.NewTable(f.shownName(), func(shareBytes int64) { s.warnOfForgottenQuestions(f, shareBytes) })
	list := append(t.all(), f)
	t.list.Store(&list)
	t.byName.Store(name, f)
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
func (s *Surface) fleet(name string) (*fleet, error) {
	if f := s.fleets.find(name); f != nil {
		return f, nil
	}
	s.fleets.mu.Lock()
	defer s.fleets.mu.Unlock()
	if f := s.fleets.find(name); f != nil {
		return f, nil
	}
	if most := s.cfg.Auth.MaxFleets(); s.placesTaken(name) >= most {
		return nil, fmt.Errorf("relay would hold more than %d fleets (max_fleets in SLUICE_ACCESS)", most)
	}
	return s.addLocked(name, s.buffersFor(name)), nil
}

// storedFleet is fleet without the limit, for events that the history has
// already accepted, and for a fleet that another node has.
func (s *Surface) storedFleet(name string) *fleet {
	if f := s.fleets.find(name); f != nil {
		return f
	}
	s.fleets.mu.Lock()
	defer s.fleets.mu.Unlock()
	if f := s.fleets.find(name); f != nil {
		return f
	}
	return s.addLocked(name, s.buffersFor(name))
}

// placesTaken returns how many places a new fleet cannot have. The fleets that
// the access file names keep theirs, so that signed tokens cannot crowd them out.
func (s *Surface) placesTaken(name string) int {
	taken := s.cfg.Auth.NamedFleets()
	if taken[name] {
		clear(taken)
	}
	for _, f := range s.fleets.all() {
		taken[f.name] = true
	}
	return len(taken)
}

// buffersFor returns the buffers of a new fleet, with the default bounds except
// where the access file sets others.
func (s *Surface) buffersFor(name string) *session.Buffers {
	if name == auth.DefaultFleet && s.cfg.Auth.FleetLimits(name).Buffers() == (auth.FleetLimits{}) {
		return s.cfg.Buffers
	}
	return session.New(s.boundsOf(name), s.cfg.Events)
}

func (s *Surface) boundsOf(name string) session.Config {
	limits, cfg := s.cfg.Auth.FleetLimits(name), s.cfg.Buffers.Config()
	cfg.EventsPerSession = cmp.Or(limits.BufferEvents, cfg.EventsPerSession)
	cfg.Sessions = cmp.Or(limits.MaxSessions, cfg.Sessions)
	cfg.Bytes = cmp.Or(limits.BufferBytes, auth.DefaultBufferBytes(name, cfg.Bytes))
	return cfg
}

// fleetsOf returns the existing fleets that g sees, oldest first: shared,
// immutable. Any goroutine.
func (s *Surface) fleetsOf(g *auth.Grant) []*fleet {
	if g.AllFleets {
		return s.fleets.all()
	}
	if f := s.fleets.find(g.Fleet); f != nil {
		return []*fleet{f}
	}
	return nil
}

// SessionLimit returns the sum of the fleets' session limits. Any goroutine.
func (s *Surface) SessionLimit() (sessions int) {
	for _, f := range s.fleets.all() {
		sessions += f.buffers.SessionLimit()
	}
	return sessions
}

// Buffered returns what the session buffers of all fleets hold. Any goroutine.
func (s *Surface) Buffered() (sessions int, events, bytes int64) {
	for _, f := range s.fleets.all() {
		sessions += f.buffers.Sessions()
		events += f.buffers.Events()
		bytes += f.buffers.Bytes()
	}
	return sessions, events, bytes
}

// SummaryBytes estimates the memory of the sessions' summaries. Any goroutine.
func (s *Surface) SummaryBytes() int64 { return s.fleets.summaries.Bytes() }

// knows reports whether the fleet has a summary or a buffer of a session.
func (f *fleet) knows(name string) bool {
	_, ok := f.summaries.ExtentOf(name)
	return ok || f.buffers.Knows(name)
}
