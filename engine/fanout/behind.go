package fanout

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// lateAfter is how long awaited batches may be due without a break. A relay at its highest rate
// seldom gets there.
const lateAfter = 40 * time.Millisecond

// behind says that a loop needs fewer events, for one of three reasons (R2711):
//
//   - Its awaited batches fall due faster than it writes them. Rank does not help then: a
//     question takes along all that its consumers are owed.
//   - It has matched past a full batch; see surplus.
//   - Its sockets wait long to be read, and a question may be in one of them.
type behind struct {
	// Owned by the loop.
	since time.Time // from which awaited batches have been due, or zero
	late  bool      // for lateAfter or longer

	// Atomic.
	from atomic.Uint64 // the cursor when the set fell behind, or 0
}

// BehindFrom returns how far the set had matched when it fell behind. Publishers should wait
// until it has caught up, and OnProgress is called then. ok is false if it is not behind.
// Any goroutine.
func (s *Set) BehindFrom() (p stream.Pos, ok bool) {
	p = stream.Pos(s.scheduler.behind.from.Load())
	return p, p != 0
}

// noteUnwritten is called when a turn's time is up while batches are still due. It starts or
// continues the measurement of how long awaited batches have been waiting.
func (sc *scheduler) noteUnwritten() {
	if sc.due[rankAwaited].head == nil {
		return
	}
	b, now := &sc.behind, sc.lp.Now()
	if b.since.IsZero() {
		b.since = now
	}
	b.late = now.Sub(b.since) >= lateAfter
}

// noteWritten is called when a batch is written or dropped.
func (sc *scheduler) noteWritten(cursor stream.Pos) (caughtUp bool) {
	b := &sc.behind
	if sc.due[rankAwaited].head == nil {
		b.since, b.late = time.Time{}, false
	}
	return b.from.Load() != 0 && sc.updateBehind(cursor)
}

// updateBehind brings the result of Set.BehindFrom up to date. cursor is the matcher's. It
// reports whether the loop has just caught up, so that publishers may continue.
func (sc *scheduler) updateBehind(cursor stream.Pos) (caughtUp bool) {
	b := &sc.behind
	is := b.late || sc.overflow.batches > 0 || sc.lp.ReadsLate()
	was := b.from.Load() != 0
	switch {
	case is && !was:
		b.from.Store(uint64(cursor))
	case was && !is:
		b.from.Store(0)
		return true
	}
	return false
}

// reportBehind updates BehindFrom, and notifies the publishers if they may continue.
func (s *Set) reportBehind() {
	if s.scheduler.updateBehind(s.matcher.cursor) {
		s.notifyProgress()
	}
}
