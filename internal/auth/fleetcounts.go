package auth

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// OtherFleets names the sum of the fleets that have no counters of their own.
const OtherFleets = "(other)"

// FleetCounts is what one fleet has used on this node since the relay started (R3504).
type FleetCounts struct {
	Fleet       string `json:"fleet"`
	Events      int64  `json:"events"`
	Bytes       int64  `json:"bytes"`
	Connections int    `json:"connections"` // open now
	Refusals    int64  `json:"refusals"`
}

// FleetList is the body of GET /fleets.
type FleetList struct {
	MaxFleets int           `json:"max_fleets,omitempty"` // only for those who see all fleets
	Fleets    []FleetCounts `json:"fleets"`
}

type fleetCounters struct {
	events, bytes, refusals atomic.Int64
	isUsed                  atomic.Bool // since the last SurveyFleets
}

func (c *fleetCounters) read(fleet string, connections int) FleetCounts {
	return FleetCounts{Fleet: fleet, Events: c.events.Load(), Bytes: c.bytes.Load(), Connections: connections, Refusals: c.refusals.Load()}
}

// fleetTable has the counters of up to max_fleets fleets. Grants look theirs up each time,
// because a grant can outlive its fleet. A refusal adds no fleet, so those that the relay
// turns away take no room.
type fleetTable struct {
	byName sync.Map // of *fleetCounters; written under mu
	other  fleetCounters

	mu sync.Mutex
	// Guarded by mu.
	size int
}

// find returns a fleet's counters, or those of OtherFleets.
func (t *fleetTable) find(fleet string) *fleetCounters {
	if c, found := t.byName.Load(fleet); found {
		return c.(*fleetCounters)
	}
	return &t.other
}

// findOrAdd is find, but first adds the fleet if the table has fewer than most.
func (t *fleetTable) findOrAdd(fleet string, most int) *fleetCounters {
	if c := t.find(fleet); c != &t.other {
		return c
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.size < most && t.find(fleet) == &t.other {
		t.byName.Store(strings.Clone(fleet), &fleetCounters{})
		t.size++
	}
	return t.find(fleet)
}

func (t *fleetTable) remove(fleet string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, found := t.byName.LoadAndDelete(fleet); found {
		t.size--
	}
}

func (t *fleetTable) all(yield func(string, *fleetCounters) bool) {
	t.byName.Range(func(name, c any) bool { return yield(name.(string), c.(*fleetCounters)) })
}

// CountFleet gives a fleet its counters, if there is room. So does its first event or connection.
func (a *Auth) CountFleet(fleet string) { a.fleets.findOrAdd(fleet, a.MaxFleets()).noteUse() }

// CountPublished counts accepted events for the grant and its fleet.
func (g *Grant) CountPublished(events, bytes int) {
	g.Count(Published, events)
	if a := g.auth; a != nil {
		c := a.fleets.findOrAdd(g.Fleet, a.MaxFleets())
		c.events.Add(int64(events))
		c.bytes.Add(int64(bytes))
	}
}

// FleetCounts returns the counts of all fleets, sorted by name. Loops must not call it.
func (a *Auth) FleetCounts() []FleetCounts {
	a.usage.mu.Lock()
	connections := maps.Clone(a.usage.byFleet)
	a.usage.mu.Unlock()

	var list []FleetCounts
	for name, c := range a.fleets.all {
		list = append(list, c.read(name, connections[name]))
		delete(connections, name)
	}
	slices.SortFunc(list, func(a, b FleetCounts) int { return strings.Compare(a.Fleet, b.Fleet) })

	other := a.fleets.other.read(OtherFleets, 0)
	for _, n := range connections {
		other.Connections += n
	}
	if other != (FleetCounts{Fleet: OtherFleets}) {
		list = append(list, other)
	}
	return list
}

// CountsOfFleet returns the counts of one fleet, and reports whether it has its own.
func (a *Auth) CountsOfFleet(fleet string) (FleetCounts, bool) {
	c := a.fleets.find(fleet)
	if c == &a.fleets.other {
		return FleetCounts{}, false
	}
	a.usage.mu.Lock()
	defer a.usage.mu.Unlock()
	return c.read(fleet, a.usage.byFleet[fleet]), true
}

// ForgetFleet drops the counters and rates of an erased fleet and of its grants (R3506). Its
// connections count until they close. Loops must not call it.
func (a *Auth) ForgetFleet(fleet string) {
	a.fleets.remove(fleet)
	a.forgetGrantsOf(fleet)
}

// forgetGrantsOf drops the counters of a fleet's grants, and its rates and theirs.
func (a *Auth) forgetGrantsOf(fleet string) {
	a.usage.rates.forgetFleet(fleet)

	a.mu.Lock() // no reload may issue a grant meanwhile
	defer a.mu.Unlock()
	if set := a.valid.Load(); set != nil {
		a.counts.forget(fleet, set.grants)
	}
}
