package auth

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Counter names something that is counted for each grant.
type Counter uint8

// The counters.
const (
	Published   Counter = iota // events accepted
	Refused                    // requests, frames and events refused for a right or a limit
	Commands                   // commands sent
	Connections                // open streams and sockets; Connect and Disconnect count them
	counterKinds
)

// MaxCountedNames bounds the names with their own counters. It applies once to
// the access file and once to signed tokens, so that neither displaces the
// other. Further grants are counted as OtherGrants, without a fleet.
const (
	MaxCountedNames = 250
	OtherGrants     = "(other)"
)

// keepExpiredNames is how long a name keeps its counters after its last token has expired,
// even if others want them. So the series of somebody who works every day never start again.
const keepExpiredNames = 24 * time.Hour

type counters struct {
	signed bool // immutable; it counts in counterTable.signed

	// Guarded by the table's mu.
	expires time.Time // of the grant that lasts longest
	endless bool      // a grant never expires, or these are the counters of OtherGrants

	values  [counterKinds]atomic.Int64
	dropped atomic.Bool // it has left the table
}

// GrantCounts is the counters of the grants with one fleet and name.
type GrantCounts struct {
	Fleet, Name string
	Counts      [counterKinds]int64 // by Counter
}

type counterTable struct {
	mu sync.Mutex
	// Guarded by mu.
	byHolder       map[holder]*counters
	listed, signed int // names in byHolder, by the kind of token
}

// Count adds n to one of the grant's counters. A refusal also counts for its fleet.
func (g *Grant) Count(kind Counter, n int) {
	if g.counters != nil {
		g.counters.values[kind].Add(int64(n))
	}
	if kind == Refused && g.auth != nil {
		g.auth.fleets.find(g.Fleet).refusals.Add(int64(n))
	}
}

// lostCounters reports whether g, which may be nil, must be issued again to be counted.
func (g *Grant) lostCounters() bool {
	return g != nil && g.counters != nil && g.counters.dropped.Load()
}

func (t *counterTable) of(g *Grant) *counters {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byHolder == nil {
		t.byHolder = map[holder]*counters{}
	}
	h, names := g.holder(), &t.listed
	if g.credential == 0 {
		names = &t.signed
	}
	isOther := t.byHolder[h] == nil && *names >= MaxCountedNames
	if isOther && g.credential == 0 {
		isOther = !t.dropOneExpiredLocked(time.Now())
	}
	if isOther {
		h = holder{name: OtherGrants}
	}
	if t.byHolder[h] == nil {
		t.byHolder[h] = &counters{signed: g.credential == 0}
		*names++
	}
	c := t.byHolder[h]
	c.endless = c.endless || isOther || g.Expires.IsZero()
	if g.Expires.After(c.expires) {
		c.expires = g.Expires
	}
	return c
}

// dropOneExpiredLocked frees the place of a name whose signed tokens have all expired, and reports
// whether there was one. Otherwise those who have left would keep all places for good (R4516).
func (t *counterTable) dropOneExpiredLocked(now time.Time) bool {
	before := now.Add(-keepExpiredNames)
	for h, c := range t.byHolder {
		if c.signed && !c.endless && c.expires.Before(before) {
			delete(t.byHolder, h)
			c.dropped.Store(true)
			t.signed--
			return true
		}
	}
	return false
}

// forget drops the counters of a fleet's grants. Those of the listed grants, which are not
// issued again, start from zero instead.
func (t *counterTable) forget(fleet string, listed []*Grant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for h, c := range t.byHolder {
		if h.fleet != fleet {
			continue
		}
		if slices.ContainsFunc(listed, func(g *Grant) bool { return g.counters == c }) {
			for _, kind := range []Counter{Published, Refused, Commands} {
				c.values[kind].Store(0)
			}
			continue
		}
		delete(t.byHolder, h)
		c.dropped.Store(true)
		if c.signed {
			t.signed--
		} else {
			t.listed--
		}
	}
}

// Counts returns all counters, sorted by fleet and name.
func (a *Auth) Counts() []GrantCounts {
	a.counts.mu.Lock()
	defer a.counts.mu.Unlock()
	var all []GrantCounts
	for h, c := range a.counts.byHolder {
		row := GrantCounts{Fleet: h.fleet, Name: h.name}
		for kind := range c.values {
			row.Counts[kind] = c.values[kind].Load()
		}
		all = append(all, row)
	}
	slices.SortFunc(all, func(a, b GrantCounts) int {
		return cmp.Or(cmp.Compare(a.Fleet, b.Fleet), cmp.Compare(a.Name, b.Name))
	})
	return all
}
