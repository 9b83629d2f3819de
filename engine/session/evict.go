package session

import "github.com/sluice-relay/sluice/engine/stream"

// trimRun is how many entries are trimmed per acquisition of a shard's lock:
// some tens of microseconds.
const trimRun = 256

// thrashing is the pressure at which the active sessions are assumed not to
// fit. Pressure rises by one when an evicted session returns and falls by one
// when a new session begins, between 0 and twice this value. An occasional
// return among many finished sessions therefore has no effect.
const thrashing = 8

// makeRoomLocked evicts one session (R164) for one that is new, or that has
// returned and was last written at written. The caller holds evict.
func (b *Buffers) makeRoomLocked(returned bool, written stream.Pos) {
	if returned {
		b.pressure = min(b.pressure+1, 2*thrashing)
	} else {
		b.pressure = max(b.pressure-1, 0)
	}
	list := b.spareLocked()
	gradual := b.cfg.Gradual && returned && b.pressure >= thrashing
	if !gradual || !b.dropLastReturnedLocked(list, written) {
		b.dropOldestLocked(list)
	}
	b.ageHistoryLocked()
}

// dropLastReturnedLocked drops the last session that returned, so that the sessions
// over the limit take turns in one place, and reports whether it did. It
// declines if the least recently written session holds fewer entries, or has
// been idle since before written and so has probably finished. The caller holds
// evict.
func (b *Buffers) dropLastReturnedLocked(list int, written stream.Pos) bool {
	s := b.lastReturned
	if s == nil || (list == everySession && b.protectsLocked(s)) {
		return false
	}
	idle, count := false, 0
	b.withOldestLocked(list, func(_ *shard, oldest *buffer) {
		idle, count = oldest.written < written, oldest.order.count
	})
	sh := b.shard(s.name)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if idle || count < s.order.count {
		return false
	}
	b.dropLocked(sh, s)
	return true
}

// dropOldestLocked drops the least recently written session of the list that spareLocked
// has returned, and chooses again if a write or a release has changed that. The caller
// holds evict.
func (b *Buffers) dropOldestLocked(list int) {
	dropped := false
	drop := func(sh *shard, s *buffer) {
		dropped = list == sparedSession || !b.protectsLocked(s)
		if dropped {
			b.dropLocked(sh, s)
		}
	}
	b.withOldestLocked(list, drop)
	for !dropped {
		list = b.spareLocked()
		b.withOldestLocked(list, drop)
	}
}

// dropLocked drops a session whole and leaves its name and its highest position
// in the record (R170). The caller holds evict and sh.mu.
func (b *Buffers) dropLocked(sh *shard, s *buffer) {
	b.removeLocked(sh, s)
	b.dropped.add(s.name, s.highest())
	b.rememberLocked(sh, s)
}

// removeLocked takes a session out of its shard and out of the totals. The caller
// holds evict and sh.mu.
func (b *Buffers) removeLocked(sh *shard, s *buffer) {
	delete(sh.sessions, s.name)
	b.noteEmptyLocked(s)
	for l := range sh.lists {
		sh.lists[l].remove(s)
	}
	b.countLocked(s.size(), size{})
	b.sessions.Add(-1)
	if b.lastReturned == s {
		b.lastReturned = nil
	}
}

// trimBytes trims the lowest entries of the least recently written sessions
// until the byte limit is met with some slack (R175). It returns how many it
// trimmed.
func (b *Buffers) trimBytes() (trimmed int) {
	b.evict.Lock()
	defer b.evict.Unlock()
	if b.bytes.Load() <= b.cfg.Bytes {
		return 0 // another Put did it
	}
	return b.trimToLocked(b.cfg.Bytes - b.slackBytes)
}

// TrimTo trims as the byte limit does, until the buffers hold at most that many bytes.
// It returns how many entries it trimmed. Any goroutine.
func (b *Buffers) TrimTo(bytes int64) (trimmed int) {
	const stepBytes = 1 << 20 // between steps, loops can take evict to insert
	for held := b.bytes.Load(); held > bytes; held -= stepBytes {
		b.evict.Lock()
		trimmed += b.trimToLocked(max(held-stepBytes, bytes))
		b.evict.Unlock()
	}
	return trimmed
}

func (b *Buffers) trimToLocked(target int64) (trimmed int) {
	for b.bytes.Load() > target {
		n, found := b.trimOldestLocked(target)
		if !found {
			break
		}
		trimmed += n
	}
	return trimmed
}

// trimOldestLocked trims a run of n entries from the least recently written
// session that holds some, and reports whether there was one. The caller holds
// evict.
func (b *Buffers) trimOldestLocked(target int64) (n int, found bool) {
	found = b.withOldestLocked(holdingSession, func(sh *shard, s *buffer) {
		before := s.size()
		spare := b.bytes.Load() - target
		if s.bytes <= spare {
			n = s.order.count
			s.trimAll()
		}
		for ; n < trimRun && s.order.count > 0 && before.bytes-s.bytes < spare; n++ {
			s.trimFirst()
		}
		b.countLocked(before, s.size())
		sh.noteLossLocked(s)
		if s.order.count == 0 {
			sh.lists[holdingSession].remove(s)
			b.noteEmptyLocked(s)
		}
	})
	return n, found
}

// withOldestLocked calls f with the least recently written session of a list,
// under the lock of its shard, and reports whether the list had any. The caller
// holds evict.
//
// Shards are inspected one at a time. Recency only grows and no session is
// created while evict is held, so each reading is a lower bound for its shard.
// A session that is still first in its shard and not above any other shard's
// bound is therefore the oldest (SESSION-6). Otherwise it was written meanwhile
// and the search restarts. An empty session that is filled during the search
// counts as filled after the trim.
func (b *Buffers) withOldestLocked(list int, f func(*shard, *buffer)) bool {
	for {
		oldest, bound := b.oldestShard(list)
		if oldest == nil {
			return false
		}
		if oldest.withFirst(list, bound, f) {
			return true
		}
	}
}

// oldestShard returns the shard with the least recently written session of a
// list, nil if there is none, and the lowest recency of the other shards.
func (b *Buffers) oldestShard(list int) (oldest *shard, bound stream.Pos) {
	least := ^stream.Pos(0)
	bound = least
	for i := range b.shards {
		sh := &b.shards[i]
		written, ok := sh.oldest(list)
		switch {
		case !ok:
		case written < least:
			bound = least
			oldest, least = sh, written
		default:
			bound = min(bound, written)
		}
	}
	return oldest, bound
}

// oldest returns the recency of the least recently written session of a list.
func (sh *shard) oldest(list int) (written stream.Pos, ok bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.lists[list].first
	if s == nil {
		return 0, false
	}
	return s.written, true
}

// withFirst calls f with the first session of a list, under the shard's lock,
// if its recency is not above bound.
func (sh *shard) withFirst(list int, bound stream.Pos, f func(*shard, *buffer)) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.lists[list].first
	if s == nil || s.written > bound {
		return false
	}
	f(sh, s)
	return true
}
