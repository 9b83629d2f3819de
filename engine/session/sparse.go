package session

import "github.com/sluice-relay/sluice/engine/stream"

// ExpectSkips sets a function that says which sessions are sparse, meaning that their
// sequence numbers normally skip. Replays of such a session still report entries that
// the buffers have dropped, but do not treat a skip as a loss. It applies to sessions
// that are created later. sparse runs under a lock and must not use the buffers. Any
// goroutine.
func (b *Buffers) ExpectSkips(sparse func(session string) bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.sparse = sparse
}

// makeSparse marks a new buffer as sparse. newBuffer assumes that all sequence numbers
// before the first entry were lost, which does not hold for a sparse session. If
// returned is set, the session was evicted earlier, and has lost only the entries up to
// past.highest.
func (s *buffer) makeSparse(past eviction, returned bool) {
	s.sparse, s.whole = true, !returned
	if returned {
		s.floor = past.highest
	} else {
		s.lost = 0
	}
}

// extendWhole applies to a session that normally skips sequence numbers and has lost
// nothing. If e precedes all its other entries, it lowers s.floor to just before e. That
// can happen when two writers assign the session's sequence numbers.
func (s *buffer) extendWhole(e *stream.Entry) {
	if s.whole && !s.floor.Less(e.Sequence) {
		s.floor = stream.Sequence{Epoch: e.Epoch, Seq: e.Seq - 1}
	}
}
