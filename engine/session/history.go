package session

import "github.com/sluice-relay/sluice/engine/stream"

// historyFactor times Config.Sessions is the size of one generation of the
// history, over all shards. There are two generations: 500 sessions with the
// longest names that AEP allows here, 1,024 bytes, leave about 4 MB.
const historyFactor = 4

// history remembers when the evicted sessions of a shard were last written. It
// reaches further back than the record, whose size the contract fixes: a
// session must be recognised when it returns, even if several times
// Config.Sessions are in use. Changed with both evict and the shard's lock held.
type history struct {
	young, old map[string]eviction
	forgotten  stream.Pos // the latest write of a session that is in neither
}

type eviction struct {
	written stream.Pos
	highest stream.Sequence
}

// lookup returns the eviction of a session that is not held. For an unknown name,
// written is the latest time at which it can have been written.
func (h *history) lookup(name string) (e eviction, known bool) {
	if e, ok := h.young[name]; ok {
		return e, true
	}
	if e, ok := h.old[name]; ok {
		return e, true
	}
	return eviction{h.forgotten, stream.Sequence{Seq: -1}}, false
}

// rememberLocked adds s to the history. The caller holds evict and sh.mu.
func (b *Buffers) rememberLocked(sh *shard, s *buffer) {
	if sh.evicted.young == nil {
		sh.evicted.young = make(map[string]eviction)
	}
	sh.evicted.young[s.name] = eviction{s.written, s.highest()}
	sh.lost = max(sh.lost, s.written)
	b.young++
}

// forgetLocked removes a session that is held again. The caller holds evict and
// sh.mu.
func (b *Buffers) forgetLocked(sh *shard, name string) {
	if _, ok := sh.evicted.young[name]; ok {
		b.young--
	}
	delete(sh.evicted.young, name)
	delete(sh.evicted.old, name)
}

// ageHistoryLocked drops the old generation once the young one is full. The
// caller holds evict.
func (b *Buffers) ageHistoryLocked() {
	if b.young/historyFactor >= b.cfg.Sessions {
		b.dropOldGenerationLocked()
	}
}

// dropOldGenerationLocked needs evict.
func (b *Buffers) dropOldGenerationLocked() {
	b.old, b.young = b.young, 0
	for i := range b.shards {
		sh := &b.shards[i]
		aged := history{old: sh.evicted.young, forgotten: sh.evicted.forgotten}
		for _, e := range sh.evicted.old {
			aged.forgotten = max(aged.forgotten, e.written)
		}
		sh.mu.Lock()
		sh.evicted = aged
		sh.mu.Unlock()
	}
}

// NoteForgotten records that sessions which the buffers never had count as evicted
// long ago, and were last written just before log position at. Any goroutine.
func (b *Buffers) NoteForgotten(at stream.Pos) {
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		sh.evicted.forgotten = max(sh.evicted.forgotten, at)
		sh.mu.Unlock()
	}
}

// NoteLateStart records that a held session had earlier entries, which never reached its
// buffer. Any goroutine.
func (b *Buffers) NoteLateStart(session string) {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil {
		s.lost, s.whole = max(s.lost, s.created), false
		sh.noteLossLocked(s)
	}
}

// Forgotten returns the latest write of a session that was evicted so long ago
// that a Merge no longer reports it, or 0. Any goroutine.
func (b *Buffers) Forgotten() (written stream.Pos) {
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		written = max(written, sh.evicted.forgotten)
		sh.mu.Unlock()
	}
	return written
}
