package session

import "github.com/sluice-relay/sluice/engine/stream"

// NoteLoss records that entries of unknown sessions never reached the buffers,
// and would have come just before log position at. Replays then report a gap
// where a session next skips a position, or begins in mid-sequence. Call it before
// any later entry is put; repeating it is cheap. Any goroutine.
func (b *Buffers) NoteLoss(at stream.Pos) {
	if at <= b.LastLoss() {
		return
	}
	b.evict.Lock()
	defer b.evict.Unlock()
	at = max(at, b.LastLoss())
	b.lastLoss.Store(uint64(at))
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		sh.evicted.forgotten = max(sh.evicted.forgotten, at)
		for _, s := range sh.sessions {
			s.pendingLoss = at
		}
		sh.mu.Unlock()
	}
}

// LastLoss returns the highest position given to NoteLoss, or 0. Any goroutine.
func (b *Buffers) LastLoss() stream.Pos { return stream.Pos(b.lastLoss.Load()) }

// settleLoss decides whether a loss hit this session, if e is its first new
// position since then. Call it just before e is inserted.
func (s *buffer) settleLoss(e *stream.Entry) {
	if s.pendingLoss == 0 || !s.highest().Less(e.Sequence) {
		return
	}
	if e.Sequence != s.highest().Next() {
		if s.holes == nil {
			s.holes = make(holes)
		}
		s.holes[e.Pos()] = s.pendingLoss
	}
	s.pendingLoss = 0
}

// holes maps the position of each held entry whose predecessor was lost to the
// position of that loss.
type holes map[stream.Pos]stream.Pos
