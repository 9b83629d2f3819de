package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// narrow limits the filter and ceiling that a client asks for to its grant
// (R622).
func narrow(g *auth.Grant, filter *aep.Filter, ceiling aep.Ceiling) (*aep.Filter, aep.Ceiling) {
	if g.Capture != aep.NoCeiling && (ceiling == aep.NoCeiling || g.Capture < ceiling) {
		ceiling = g.Capture
	}
	return filter.And(g.Filter), ceiling
}

// confine limits a subscription to the fleets that g sees, and what its replay
// reveals to g's filter. own is g's fleet; filter comes from narrow.
func (s *Surface) confine(g *auth.Grant, own *fleet, filter *aep.Filter, plan fanout.Plan) (fanout.Selector, fanout.Plan) {
	plan.Sources = func() (sources []*session.Buffers) {
		for _, f := range s.fleetsOf(g) {
			sources = append(sources, f.buffers)
		}
		return sources
	}
	if g.Filter != nil {
		plan.Permit = selector{g.Filter}
	}
	if g.AllFleets {
		return selector{filter}, plan
	}
	return &fleetSelector{filter, own.key, own.name + filter.Canonical()}, plan
}

// fleetSelector is a filter on the events of one fleet. It does not refer to a
// grant, so grants with equal rights share groups.
type fleetSelector struct {
	filter    *aep.Filter
	key       fleetKey
	canonical string
}

// Match implements fanout.Selector.
func (s *fleetSelector) Match(e stream.Event) bool {
	ev, key := unwrap(e)
	return key == s.key && ev != nil && s.filter.Match(ev)
}

// Candidates implements fanout.Selector with the keys of fleetEvent.AppendKeys.
func (s *fleetSelector) Candidates() [][]uint64 {
	sets := s.filter.Candidates()
	if sets == nil && s.key != defaultFleetKey {
		return [][]uint64{{uint64(s.key)}}
	}
	for _, set := range sets {
		for i := range set {
			set[i] ^= uint64(s.key)
		}
	}
	return sets
}

// Canonical implements fanout.Selector.
func (s *fleetSelector) Canonical() string { return s.canonical }

// fleetKey identifies a fleet in events and in the index.
type fleetKey uint64

const defaultFleetKey fleetKey = 0

// nthFleetKey spreads fleet numbers over all bits. The factor is odd, so keys are
// distinct.
func nthFleetKey(n int) fleetKey { return fleetKey(n) * 0x9e3779b97f4a7c15 }

// fleetEvent is an event of a fleet other than the default one, whose events stay
// unwrapped so that a relay without fleets does no extra work.
type fleetEvent struct {
	*logged
	key fleetKey
}

// storedEvent is an event of any fleet on a relay with a history.
type storedEvent struct {
	fleetEvent
	after history.Cursor
}

// The sizes of the two.
const (
	fleetEventBytes  = 16
	storedEventBytes = 48
)

// entry returns a new entry for an event of the fleet.
func (f *fleet) entry(ev *aep.Event) *stream.Entry {
	e := newEntry(ev)
	if f.key != defaultFleetKey {
		e.Event = &fleetEvent{(*logged)(ev), f.key}
		e.SizeBytes += min(fleetEventBytes, 1<<31-1-e.SizeBytes)
	}
	return e
}

// storedEntry is entry for an event with a place in the history.
func (f *fleet) storedEntry(ev *aep.Event, after history.Cursor) *stream.Entry {
	e := newEntry(ev)
	e.Event = &storedEvent{fleetEvent{(*logged)(ev), f.key}, after}
	e.SizeBytes += min(storedEventBytes, 1<<31-1-e.SizeBytes)
	return e
}

// AppendKeys implements stream.Event. Each key appears twice: as it is, for
// readers of all fleets, and combined with the fleet's key.
func (e *fleetEvent) AppendKeys(dst []uint64) []uint64 {
	start := len(dst)
	if dst = e.logged.AppendKeys(dst); e.key == defaultFleetKey {
		return dst
	}
	for _, key := range dst[start:] {
		dst = append(dst, key^uint64(e.key))
	}
	return append(dst, uint64(e.key))
}

// unwrap returns an event of the log and its fleet, or nil for a rowChange.
func unwrap(e stream.Event) (*aep.Event, fleetKey) {
	if l, ok := e.(*logged); ok {
		return (*aep.Event)(l), defaultFleetKey
	}
	if s, ok := e.(*storedEvent); ok {
		return (*aep.Event)(s.logged), s.key
	}
	if f, ok := e.(*fleetEvent); ok {
		return (*aep.Event)(f.logged), f.key
	}
	return nil, defaultFleetKey
}

func eventOf(e *stream.Entry) *aep.Event {
	ev, _ := unwrap(e.Event)
	return ev
}
