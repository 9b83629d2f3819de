package session

import "github.com/sluice-relay/sluice/engine/stream"

// ExpectSkips names the sessions whose sequences skip numbers as a rule. Their
// replays report what the buffers have dropped, but infer no loss from a skip. It
// applies to sessions that are created later. sparse runs under a lock and must not
// use the buffers. Any goroutine.
func (b *Buffers) ExpectSkips(sparse func(session string) bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.sparse = sparse
}

// makeSparse corrects a new buffer, whose floor assumes that all before its first
// entry is lost. past is the session's eviction, if it has returned.
func (s *buffer) makeSparse(past eviction, returned bool) {
	s.sparse, s.whole = true, !returned
	if returned {
		s.floor = past.highest
	} else {
		s.lost = 0
	}
}

// extendWhole lowers the floor for an entry that precedes all others of a whole
// session, as when two writers number it.
func (s *buffer) extendWhole(e *stream.Entry) {
	if s.whole && !s.floor.Less(e.Sequence) {
		s.floor = stream.Sequence{Epoch: e.Epoch, Seq: e.Seq - 1}
	}
}
