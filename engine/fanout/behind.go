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
	p = stream.Pos(s.behind.from.Load())
	return p, p != 0
}

// noteUnwritten is called when a turn's time is up before its writes are done.
func (s *Set) noteUnwritten() {
	b := &s.behind
	if s.due[rankAwaited].head != nil {
		now := s.lp.Now()
		if b.since.IsZero() {
			b.since = now
		}
		b.late = now.Sub(b.since) >= lateAfter
	}
	s.reportBehind()
}

// noteWritten is called when a batch is written or dropped.
func (s *Set) noteWritten() {
	b := &s.behind
	if s.due[rankAwaited].head == nil {
		b.since, b.late = time.Time{}, false
	}
	if b.from.Load() != 0 {
		s.reportBehind()
	}
}

// reportBehind brings BehindFrom up to date.
func (s *Set) reportBehind() {
	b := &s.behind
	is := b.late || s.overflow.batches > 0 || s.lp.ReadsLate()
	was := b.from.Load() != 0
	switch {
	case is && !was:
		b.from.Store(uint64(s.cursor))
	case was && !is:
		b.from.Store(0)
		if s.OnProgress != nil {
			s.OnProgress()
		}
	}
}
