package session

import "github.com/sluice-relay/sluice/engine/stream"

// historyFactor times Config.Sessions is how many evicted sessions one generation of the
// eviction history (type history) remembers, over all shards. There are two generations.
// With a limit of 500 sessions and the longest names allowed, 1,024 bytes, they take
// about 4 MB.
const historyFactor = 4

// history remembers when the evicted sessions of a shard were last written. New names
// go into the young generation. When that is full, it replaces the old one.
//
// Buffers.dropped also lists evicted sessions, but R170 fixes its size at
// Config.Sessions. The history is larger, because a session must be recognised when it
// returns even if several times Config.Sessions are in use. Changing the history needs
// both the lock Buffers.evict and the shard's lock.
type history struct {
	young, old map[string]eviction
	forgotten  stream.Pos // the latest write of a session that is in neither
}

type eviction struct {
	written stream.Pos
	highest stream.Sequence
	expired bool // it was evicted for its age, not for room
	// locatable says that written is the position of the entry at highest; see LocateExpired.
	locatable bool
}

// lookup returns what is remembered about an evicted session. If the name is unknown,
// the session may have been evicted and forgotten, so e.written is the latest log
// position at which it could have been written.
func (h *history) lookup(name string) (e eviction, known bool) {
	if e, ok := h.young[name]; ok {
		return e, true
	}
	if e, ok := h.old[name]; ok {
		return e, true
	}
	return eviction{written: h.forgotten, highest: stream.Sequence{Seq: -1}}, false
}

// rememberLocked adds s to the history. The caller holds evict and sh.mu.
func (b *Buffers) rememberLocked(sh *shard, s *buffer, expired bool) {
	if sh.evicted.young == nil {
		sh.evicted.young = make(map[string]eviction)
	}
	sh.evicted.young[s.name] = eviction{s.written, s.highest(), expired, expired && s.endsAtHighest()}
	b.evictedAt = max(b.evictedAt, s.millis)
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

// NoteForgotten records that there are sessions which the buffers never held, for
// example because they were not loaded after a restart. They are treated as evicted
// sessions whose names are forgotten, last written just before log position at. Any
// goroutine.
func (b *Buffers) NoteForgotten(at stream.Pos) {
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		sh.evicted.forgotten = max(sh.evicted.forgotten, at)
		sh.mu.Unlock()
	}
}

// NoteLeftOut records that entries of a session never reached the buffers, and that its last
// write was just before the log's next position, at a time. A session that is unknown is
// remembered as if it had expired at highest, so that only a reader that lacks entries gets a
// gap (R170). Any goroutine.
func (b *Buffers) NoteLeftOut(session string, highest stream.Sequence, millis int64) {
	b.evict.Lock()
	defer b.evict.Unlock()
	if b.Knows(session) {
		b.NoteLateStart(session)
		return
	}
	b.longestName = max(b.longestName, len(session))
	sh := b.shard(session)
	sh.mu.Lock()
	b.dropped.forget(session) // it may have outlasted the history
	b.dropped.add(session, highest)
	b.rememberLocked(sh, &buffer{name: session, floor: highest, written: b.log.Next(), millis: millis}, true)
	sh.mu.Unlock()
	b.ageHistoryLocked()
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

// Forgotten returns the log position of the latest write to any evicted session whose
// name is no longer remembered, or 0. A Merge cannot report gaps for such sessions, so
// a reader that starts at or before this position may miss entries without being told.
// Any goroutine.
func (b *Buffers) Forgotten() (written stream.Pos) {
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		written = max(written, sh.evicted.forgotten)
		sh.mu.Unlock()
	}
	return written
}
