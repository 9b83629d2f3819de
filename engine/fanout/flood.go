package fanout

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
)

// floods lists the batches that entries of a flood have made due. Such a batch gets no
// higher rank than routine ones, and its publisher waits until it is written. One request
// can still take it beyond BatchBytes; see surplus.
type noisy struct {
	due  batchList     // by noisyAt; owned by the loop
	from atomic.Uint64 // noisyAt of the first of due, or 0
}

// NoisyFrom returns the position of the first entry of a flood whose batch is due but not
// written. ok is false if there is none. OnProgress is called when it moves. Any goroutine.
func (s *Set) NoisyFrom() (p stream.Pos, ok bool) {
	p = stream.Pos(s.noisy.from.Load())
	return p, p != 0
}

// noisyIsDue reports whether an entry of a flood makes p due. If not, the entry is
// scheduled like a routine one.
func (s *Set) noisyIsDue(p *unsentBatch, e *stream.Entry, sub *Sub) bool {
	mayWait := !e.Urgent && sub.DelayMillis > 0 && p.size < s.limits.BatchBytes/2
	return !mayWait
}

// scheduleNoisy is schedule for an entry of a flood that makes p due.
func (s *Set) scheduleNoisy(p *unsentBatch, e *stream.Entry) {
	s.makeDue(p, rankRoutine, e.Pos())
	if p.noisyAt == 0 {
		p.noisyAt = e.Pos()
		s.noisy.due.push(p, byNoisy)
		s.noisy.from.Store(uint64(s.noisy.due.head.noisyAt))
	}
}

// endNoisy takes a pending that is written or dropped off the list.
func (s *Set) endNoisy(p *unsentBatch) {
	s.noisy.due.remove(p, byNoisy)
	var from stream.Pos
	if first := s.noisy.due.head; first != nil {
		from = first.noisyAt
	}
	s.noisy.from.Store(uint64(from))
	if s.OnProgress != nil {
		s.OnProgress()
	}
}
