package session

import (
	"cmp"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Info describes a session's buffer. Every change to the buffer changes its Info, so an
// Info can serve as a cache key.
type Info struct {
	Name    string
	Events  int        // entries held
	Written stream.Pos // of the latest write
}

// List returns the sessions that hold entries, the most recently written first.
// It locks one shard at a time. Any goroutine.
func (b *Buffers) List() []Info {
	list := make([]Info, 0, b.Sessions())
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		for _, s := range sh.sessions {
			if s.order.count > 0 {
				list = append(list, Info{s.name, s.order.count, s.written})
			}
		}
		sh.mu.Unlock()
	}
	slices.SortFunc(list, func(x, y Info) int { return cmp.Compare(y.Written, x.Written) })
	return list
}
