package session

import (
	"cmp"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Usage is a session's Info with what it holds.
type Usage struct {
	Info
	Created stream.Pos // of its first entry, so unique in the log
	Bytes   int64
	Last    *stream.Entry // the highest; shared, immutable
}

// Recent returns the first n sessions of List, without visiting the others. Any
// goroutine.
func (b *Buffers) Recent(n int) []Usage {
	var list []Usage
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		for s := sh.lists[holdingSession].last; s != nil; s = s.links[holdingSession].prev {
			at, _ := slices.BinarySearchFunc(list, s.written, func(u Usage, written stream.Pos) int {
				return cmp.Compare(written, u.Written)
			})
			if at >= n {
				break
			}
			if s.order.count > 0 {
				u := Usage{Info{s.name, s.order.count, s.written}, s.created, s.bytes, s.entry(s.order.last(), nil)}
				list = slices.Insert(list[:min(len(list), n-1)], at, u)
			}
		}
		sh.mu.Unlock()
	}
	return list
}
