package listing

import (
	"sync/atomic"
	"unsafe"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// listCache has the session descriptions that one list has computed, so that the next list in
// the same Queue can reuse them.
type listCache struct {
	view string // the list's ceiling and filter; immutable
	// Guarded by the Queue's mu. An Info includes a log position, so it is unique across
	// fleets.
	sessions map[session.Info]listed

	bytes atomic.Int64
}

func (c *listCache) put(l listed) {
	const slotBytes = 2 * int(unsafe.Sizeof(l.Info)+unsafe.Sizeof(l)) // a map may be half empty
	c.sessions[l.Info] = l
	c.bytes.Add(int64(slotBytes + len(l.Name) + cap(l.members)))
}

func (s *Queries) cachedBytes(f *hub.Fleet) int64 {
	if queue, ok := s.queues.Load(f); ok {
		if c := queue.(*Queue).cache.Load(); c != nil {
			return c.bytes.Load()
		}
	}
	return 0
}

// dropCache drops a fleet's whole cache. It cannot trim the cache, because a running list may
// be using it.
func (s *Queries) dropCache(f *hub.Fleet, _ int64) {
	if queue, ok := s.queues.Load(f); ok {
		queue.(*Queue).cache.Store(nil)
	}
}
