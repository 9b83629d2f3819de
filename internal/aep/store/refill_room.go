package store

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// roomSlack lets a refill exceed the shared room by 1/roomSlack, so that it is seldom cut.
const roomSlack = 4

// sharedRoom counts what a refill has read for the fleets that share the memory limit. The hub
// trims their buffers to fit, but it cannot see the entries that a refill has yet to put there,
// and the fleets' own bounds may add up to many times the limit (R4496).
type sharedRoom struct {
	room, total int64
	sizes       map[*hub.Fleet]int64
	cutRanks    map[*hub.Fleet]int // the rank of the most recent session that has lost entries
}

func newSharedRoom(room int64) sharedRoom {
	return sharedRoom{room: room, sizes: map[*hub.Fleet]int64{}, cutRanks: map[*hub.Fleet]int{}}
}

func (s *sharedRoom) join(f *hub.Fleet) { s.sizes[f] = 0 }

// isCut reports whether a fleet's session of some rank takes no more entries. That is final,
// because the level at which all fleets fit can only fall.
func (s *sharedRoom) isCut(f *hub.Fleet, rank int) bool {
	first, ok := s.cutRanks[f]
	return ok && rank >= first
}

// share counts an entry that was found, and cuts the largest fleets if the room is exceeded.
func (r *refilling) share(f *hub.Fleet, size int64) {
	s := &r.shared
	if _, shares := s.sizes[f]; !shares {
		return
	}
	s.sizes[f] += size
	s.total += size
	if s.total > s.room+s.room/roomSlack {
		r.cutTo(hub.BufferLevel(slices.Collect(maps.Values(s.sizes)), s.room))
	}
}

// cutTo drops what the sharing fleets have found beyond a size. Like the hub's trim, it takes
// from the least recently written sessions (R175), so a session that is still in use keeps even
// its old entries.
func (r *refilling) cutTo(level int64) {
	s := &r.shared
	var ranked []refilled
	for _, e := range r.found {
		if s.sizes[e.fleet] > level {
			ranked = append(ranked, e)
		}
	}
	slices.SortStableFunc(ranked, func(a, b refilled) int { return cmp.Compare(a.rank, b.rank) })
	cut := map[*stream.Entry]bool{}
	for _, e := range slices.Backward(ranked) {
		if s.sizes[e.fleet] <= level {
			continue
		}
		cut[e.entry] = true
		r.partial[e.fleet] = true
		s.cutRanks[e.fleet] = e.rank
		s.sizes[e.fleet] -= int64(e.entry.SizeBytes)
		s.total -= int64(e.entry.SizeBytes)
	}
	isCut := func(e refilled) bool { return cut[e.entry] }
	r.found = slices.DeleteFunc(r.found, isCut)
	r.evicted = slices.DeleteFunc(r.evicted, isCut)
}

// sessionEnd is where a session ends, according to its summary.
type sessionEnd struct {
	fleet     *hub.Fleet
	rank      int
	write     summary.LastWrite
	highest   stream.Sequence
	isRefused bool // there was no room for one of its events
}

// noteEndsBefore tells the buffers of the sessions that end before a place, and did not fit.
// r.ends must be in the history's order.
func (r *refilling) noteEndsBefore(at summary.Place) {
	for len(r.ends) > 0 && r.ends[0].write.At.Compare(at) < 0 {
		end := r.ends[0]
		r.ends = r.ends[1:]
		if end.isRefused || r.shared.isCut(end.fleet, end.rank) {
			end.fleet.Buffers.NoteLeftOut(end.write.Session, end.highest, end.write.Millis)
		}
	}
}
