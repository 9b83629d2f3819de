package store

import (
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// roomSlack lets a refill exceed the shared room by 1/roomSlack, so that it is seldom cut.
const roomSlack = 4

// sharedRoom counts what a refill has read for the fleets that share the memory limit. The hub
// trims their buffers to fit, but it cannot see the entries that a refill has yet to put there,
// and the fleets' own bounds may add up to many times the limit (R4496).
type sharedRoom struct {
	room, total int64
	sizes       map[*hub.Fleet]int64
}

// join adds a fleet, unless room is 0.
func (s *sharedRoom) join(f *hub.Fleet, room int64) {
	if room == 0 {
		return
	}
	if s.sizes == nil {
		s.sizes = map[*hub.Fleet]int64{}
	}
	s.room = room
	s.sizes[f] = 0
}

// share counts an entry that was found. If the room is exceeded, the largest fleets lose their
// oldest entries, and take no more: the level at which all fleets fit can only fall.
func (r *refilling) share(f *hub.Fleet, size int64) {
	s := &r.shared
	if _, shares := s.sizes[f]; !shares {
		return
	}
	s.sizes[f] += size
	s.total += size
	if s.total <= s.room+s.room/roomSlack {
		return
	}
	level := hub.BufferLevel(slices.Collect(maps.Values(s.sizes)), s.room)
	walked := map[*hub.Fleet]int64{}
	cut := map[*stream.Entry]bool{}
	r.found = slices.DeleteFunc(r.found, func(e refilled) bool {
		if _, shares := s.sizes[e.fleet]; !shares {
			return false
		}
		walked[e.fleet] += int64(e.entry.SizeBytes)
		if walked[e.fleet] <= level {
			return false
		}
		cut[e.entry] = true
		r.partial[e.fleet] = true
		s.sizes[e.fleet] -= int64(e.entry.SizeBytes)
		s.total -= int64(e.entry.SizeBytes)
		return true
	})
	r.evicted = slices.DeleteFunc(r.evicted, func(e refilled) bool { return cut[e.entry] })
}
