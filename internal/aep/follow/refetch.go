package follow

import (
	"slices"
	"time"
)

// stallAfter is how long a reader may stop before the relay sheds events for
// it (R420). If the relay then cuts the connection, no notice says so.
const stallAfter = 5 * time.Second

// outage describes what was missed. It lasts from the loss of a connection until
// a catch-up finishes, which may take several connections.
type outage struct {
	lostAt     time.Time // when the lost connection last received anything
	restarted  bool      // the relay has restarted since
	refetching bool      // the relay dropped events; see refetch
	skipped    int64     // events that the refetch judged too old to be wanted
}

// hole marks where a position skipped missing numbers. They may have been shed,
// which the relay reports only after later events.
type hole struct {
	done       point // the position before the hole
	generation int   // of the memory at that time
	// first: the hole precedes the first event seen, so its start is unknown.
	first bool
}

// noteHole records a hole at t's position. It keeps the first hole of each
// generation whose events the memory still has.
func (ts *tracks) noteHole(t *track, first bool) {
	t.expireHoles(ts.generation)
	if n := len(t.holes); n == 0 || t.holes[n-1].generation != ts.generation {
		t.holes = append(t.holes, hole{done: t.done, generation: ts.generation, first: first})
	}
}

func (t *track) expireHoles(generation int) {
	t.holes = slices.DeleteFunc(t.holes, func(h hole) bool { return h.generation < generation-1 })
}

// noteTime lowers conn.earliest to the time of the live event just parsed. Shed
// events may be equally old.
func (f *follower) noteTime() {
	if f.o.All || f.startedEmpty {
		return // everything is wanted
	}
	if at, ok := f.eventTime(); ok && at.Before(f.conn.earliest) {
		f.conn.earliest = at
	}
}

// refetch makes the next connection fetch what the relay left out of the last
// one. Positions go back to their holes, and the search for sessions goes back
// to the connection's earliest event.
func (f *follower) refetch() {
	f.memory.pin()
	generation := f.memory.generation
	for t := range f.tracks.all {
		switch t.expireHoles(generation); {
		case len(t.holes) == 0:
		case t.holes[0].first:
			f.tracks.remove(t) // the search finds it
		default:
			t.done = t.holes[0].done
		}
	}
	if f.conn.earliest.Before(f.outage.lostAt) {
		f.outage.lostAt = f.conn.earliest
	}
	f.dirty, f.outage.refetching = true, true
}
