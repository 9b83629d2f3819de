package fanout

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
)

// floods lists the batches that entries of a flood have made due. Such a batch gets no
// higher rank than routine ones, and its publisher waits until it is written. One request
// can still take it beyond BatchBytes; see surplus.
type noisyBatches struct {
	due  batchList     // by noisyAt; owned by the loop
	from atomic.Uint64 // noisyAt of the first of due, or 0
}

// NoisyFrom returns the position of the first entry of a flood whose batch is due but not
// written. ok is false if there is none. OnProgress is called when it moves. Any goroutine.
func (s *Set) NoisyFrom() (p stream.Pos, ok bool) {
	p = stream.Pos(s.scheduler.noisy.from.Load())
	return p, p != 0
}

// noisyIsDue reports whether an entry of a flood makes p due. If not, the entry is
// scheduled like a routine one.
func (sc *scheduler) noisyIsDue(p *unsentBatch, e *stream.Entry, sub *Sub) bool {
	mayWait := !e.Urgent && sub.DelayMillis > 0 && p.size < sc.limits.BatchBytes/2
	return !mayWait
}

// scheduleNoisy is schedule for an entry of a flood that makes p due.
func (sc *scheduler) scheduleNoisy(p *unsentBatch, e *stream.Entry) {
	sc.makeDue(p, rankRoutine, e.Pos())
	if p.noisyAt == 0 {
		p.noisyAt = e.Pos()
		sc.noisy.due.push(p, byNoisy)
		sc.noisy.from.Store(uint64(sc.noisy.due.head.noisyAt))
	}
}

// endNoisy takes a pending that is written or dropped off the list.
func (sc *scheduler) endNoisy(p *unsentBatch) {
	sc.noisy.due.remove(p, byNoisy)
	var from stream.Pos
	if first := sc.noisy.due.head; first != nil {
		from = first.noisyAt
	}
	sc.noisy.from.Store(uint64(from))
}
