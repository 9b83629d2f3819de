package fanout

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
)

// floods lists the batches that entries of a flood have made due. Such a batch gets no
// higher rank than routine ones, and its publisher waits until it is written. One request
// can still take it beyond BatchBytes; see surplus.
type floods struct {
	due  pendingList   // by floodAt; owned by the loop
	from atomic.Uint64 // floodAt of the first of due, or 0
}

// FloodFrom returns the position of the first entry of a flood whose batch is due but not
// written. ok is false if there is none. OnProgress is called when it moves. Any goroutine.
func (s *Set) FloodFrom() (p stream.Pos, ok bool) {
	p = stream.Pos(s.floods.from.Load())
	return p, p != 0
}

// floodIsDue reports whether an entry of a flood makes p due. If not, the entry is
// scheduled like a routine one.
func (s *Set) floodIsDue(p *pending, e *stream.Entry, sub *Sub) bool {
	mayWait := !e.Urgent && sub.DelayMillis > 0 && p.size < s.limits.BatchBytes/2
	return !mayWait
}

// scheduleFlood is schedule for an entry of a flood that makes p due.
func (s *Set) scheduleFlood(p *pending, e *stream.Entry) {
	s.hurry(p, rankRoutine, e.Pos())
	if p.floodAt == 0 {
		p.floodAt = e.Pos()
		s.floods.due.push(p, byFlood)
		s.floods.from.Store(uint64(s.floods.due.head.floodAt))
	}
}

// endFlood takes a pending that is written or dropped off the list.
func (s *Set) endFlood(p *pending) {
	s.floods.due.remove(p, byFlood)
	var from stream.Pos
	if first := s.floods.due.head; first != nil {
		from = first.floodAt
	}
	s.floods.from.Store(uint64(from))
	if s.OnProgress != nil {
		s.OnProgress()
	}
}
