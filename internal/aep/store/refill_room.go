package store

import (
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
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

// lowerTo applies memory.Plan.Refill, and reports whether that has lowered the room. The default
// fleet alone is exempt: its own bound fits into the limit, and ends its reads without any slack.
func (s *sharedRoom) lowerTo(most int64, wants []*history.Want) bool {
	isOfOtherFleet := func(w *history.Want) bool { return w.Fleet != auth.DefaultFleet }
	if most == 0 || most >= s.room || !slices.ContainsFunc(wants, isOfOtherFleet) {
		return false
	}
	s.room = most
	return true
}

// trimSlack trims the refilled buffers to a lowered room, as the hub does for the whole one. How
// much of the slack is in use depends on when the last cut came. If that stayed, a higher limit
// could restore less than a lower one.
func (s *sharedRoom) trimSlack() {
	var sizes []int64
	for f := range s.sizes {
		sizes = append(sizes, f.Buffers.Bytes())
	}
	level := hub.BufferLevel(sizes, s.room)
	for f := range s.sizes {
		f.Buffers.TrimTo(level)
	}
}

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
	left := map[*hub.Fleet]int64{} // what the session at the fleet's cut may keep
	for f, sizes := range r.sessionSizesAbove(level) {
		rank := 0
		left[f] = level
		for sizes[rank] <= left[f] {
			left[f] -= sizes[rank]
			rank++
		}
		s.cutRanks[f] = rank
		r.partial[f] = true
	}
	r.found.deleteFunc(func(e refilled) bool {
		if _, isAbove := left[e.fleet]; !isAbove || !s.isCut(e.fleet, e.rank) {
			return false
		}
		size := int64(e.entry.SizeBytes)
		if e.rank == s.cutRanks[e.fleet] {
			left[e.fleet] -= size
			if left[e.fleet] >= 0 {
				return false
			}
		}
		s.sizes[e.fleet] -= size
		s.total -= size
		return true
	})
}

// sessionSizesAbove returns the bytes found for each session, by rank, of the sharing fleets that
// exceed a size.
func (r *refilling) sessionSizesAbove(level int64) map[*hub.Fleet]map[int]int64 {
	sizes := map[*hub.Fleet]map[int]int64{}
	for f, size := range r.shared.sizes {
		if size > level {
			sizes[f] = map[int]int64{}
		}
	}
	for e := range r.found.all {
		if byRank := sizes[e.fleet]; byRank != nil {
			byRank[e.rank] += int64(e.entry.SizeBytes)
		}
	}
	return sizes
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
