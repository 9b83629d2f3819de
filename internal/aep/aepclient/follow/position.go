package follow

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
)

// maxSessions bounds the positions: one for each source and session.
const maxSessions = 10_000

// point is a place in a session (R162). A seq of -1 is before its epoch.
type point struct{ epoch, seq int64 }

func (p point) compare(q point) int {
	return cmp.Or(cmp.Compare(p.epoch, q.epoch), cmp.Compare(p.seq, q.seq))
}

// key names a session. Emitters that use one name have a session each
// (AEP-0001, section 5.2), although the relay keeps them in one buffer (R160).
type key struct{ session, source string }

// anySource is the source of a position that was given by name alone, by
// Options.From or by a state file without sources. It stands in for the sources
// that have none.
const anySource = ""

// position is the highest point seen of a session.
type position struct {
	key
	at      point
	recency uint64 // of the last event; newer is higher
	unknown bool   // it was reported that the relay does not know the name
}

// positions is what a reader without a cursor resumes from. The zero value is
// empty.
type positions struct {
	of      map[key]*position
	recency uint64
}

// advance records an event, and reports whether that evicted other positions. It
// ignores a name that is not UTF-8, which no request could carry.
func (ps *positions) advance(k key, at point) (evicted bool) {
	p := ps.of[k]
	if p == nil {
		if !utf8.ValidString(k.session) {
			return false
		}
		if ps.of == nil {
			ps.of = map[key]*position{}
		}
		if evicted = len(ps.of) >= maxSessions; evicted {
			for _, old := range ps.sorted()[maxSessions-maxSessions/16:] {
				delete(ps.of, old.key)
			}
		}
		p = &position{key: k, at: at}
		ps.of[k] = p
	}
	ps.recency++
	if p.at.compare(at) < 0 {
		p.at = at
	}
	p.recency, p.unknown = ps.recency, false
	return evicted
}

// sorted returns the positions, most recently active first.
func (ps *positions) sorted() []*position {
	return slices.SortedFunc(maps.Values(ps.of), func(a, b *position) int { return cmp.Compare(b.recency, a.recency) })
}

// named returns the positions of a name's sources.
func (ps *positions) named(session string) (all []*position) {
	for k, p := range ps.of {
		if k.session == session {
			all = append(all, p)
		}
	}
	return all
}

// newest returns where to resume the most recently active names (R165), as many
// as fit into a request, and whether these are all. A relay resumes by name alone,
// so the lowest source decides.
func (ps *positions) newest(maxCount, maxBytes int) (from []aep.Position, whole bool) {
	var names []string
	lowest := map[string]*position{}
	for _, p := range ps.sorted() {
		if lowest[p.session] == nil {
			names = append(names, p.session)
		}
		if q := lowest[p.session]; q == nil || p.at.compare(q.at) < 0 {
			lowest[p.session] = p
		}
	}
	for _, name := range names {
		next := aep.Position{Session: name, Epoch: lowest[name].at.epoch, Seq: lowest[name].at.seq}
		maxBytes -= len(url.QueryEscape(string(fromJSON([]aep.Position{next}))))
		if maxBytes < 0 || len(from) == maxCount {
			return from, false
		}
		from = append(from, next)
	}
	return from, true
}

// void makes a session's position cover nothing.
func (ps *positions) void(k key) {
	ps.advance(k, point{0, -1})
	if ps.of[k] != nil {
		ps.of[k].at = point{0, -1}
	}
}

// rewind moves all positions before their sessions' first events.
func (ps *positions) rewind() {
	for _, p := range ps.of {
		p.at = point{0, -1}
	}
}

// coverage says which events of a replay an earlier connection has passed.
type coverage struct {
	upTo  map[key]point   // the positions when the replay began
	names map[string]bool // their sessions
	// exact has the sessions that the replay has shown. It is true from an event on
	// that is remembered as delivered. Every later one is then remembered too, or
	// was missed whatever its seq: it came late, or from another fleet.
	exact map[key]bool
}

// cover returns the coverage of a replay that begins now.
func (f *follower) cover() *coverage {
	f.memory.pin()
	c := &coverage{upTo: map[key]point{}, names: map[string]bool{}, exact: map[key]bool{}}
	for k, p := range f.positions.of {
		c.upTo[k], c.names[k.session] = p.at, true
	}
	return c
}

// positionOf returns a session's position, and whether it has one.
func (c *coverage) positionOf(k key) (point, bool) {
	upTo, ok := c.upTo[k]
	if !ok {
		upTo, ok = c.upTo[key{k.session, anySource}]
	}
	return upTo, ok
}

// check reports whether e was passed, and whether the replay has skipped from its
// session's position to e. remembered says that e is known to be delivered.
func (c *coverage) check(e *event, remembered bool) (passed, skips bool) {
	upTo, ok := c.positionOf(e.key)
	if !ok {
		return false, false
	}
	exact, shown := c.exact[e.key]
	if shown || len(c.exact) < 2*maxSessions {
		c.exact[e.key] = exact || remembered
	}
	skips = !shown && !remembered && upTo.seq >= 0 && e.at.epoch == upTo.epoch && e.at.seq-1 > upTo.seq && !aep.OnlyReports(e.session)
	return !exact && e.at.compare(upTo) <= 0, skips
}

// forget makes c cover nothing. c may be nil.
func (c *coverage) forget() {
	if c != nil {
		clear(c.upTo)
	}
}
