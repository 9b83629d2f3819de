package session

import (
	"sync"

	"github.com/sluice-relay/sluice/engine/stream"
)

// First returns the lowest entry that a session holds, or nil. Any goroutine.
func (b *Buffers) First(session string) *stream.Entry { return b.first(session, nil) }

func (b *Buffers) first(session string, l *Lender) *stream.Entry {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil && s.order.count > 0 {
		return s.entry(place{}, l)
	}
	return nil
}

// firstLenders are apart from those of NewLender, which shrink to the size of their last use. Each
// may keep one block in memory until it lends again.
var firstLenders = sync.Pool{New: func() any { return new(Lender) }}

// VisitFirst calls visit with the event of First, and reports whether there is one. It copies
// nothing, so visit may keep nothing of the event. Any goroutine.
func (b *Buffers) VisitFirst(session string, visit func(stream.Event)) (found bool) {
	l := firstLenders.Get().(*Lender)
	defer firstLenders.Put(l)
	l.reuse()
	e := b.first(session, l)
	if e != nil {
		visit(e.Event)
	}
	return e != nil
}
