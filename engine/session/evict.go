package session

import "github.com/sluice-relay/sluice/engine/stream"

// trimRun is how many entries are trimmed before the shard's lock is released, so that
// writers to that shard wait only some tens of microseconds.
const trimRun = 256

// thrashing is the value of Buffers.pressure from which we assume that there are more
// active sessions than fit. At each eviction, pressure rises by one if the room is for
// a session that was evicted earlier, and falls by one if it is for a new session. It
// stays between 0 and twice this value. So an occasional return among many new sessions
// does not count as thrashing.
const thrashing = 8

// makeRoomLocked evicts one session to make room for another (R164). returned says that
// the incoming session was itself evicted earlier, and written is then the log position
// of its last write before that. The caller holds evict.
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

// dropLastReturnedLocked evicts the session that most recently came back after an
// eviction, and reports whether it did. The sessions that do not fit then keep
// replacing each other, and the rest keep their entries.
//
// It declines if the least recently written session is the better victim: if that holds
// fewer entries, or has probably finished, because it has been idle since before written,
// the log position of the incoming session's previous write. The caller holds evict.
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

// dropOldestLocked evicts the least recently written session in the eviction list that
// spareLocked chose. Protected sessions (see Protect) are evicted only when no others are
// left. If a concurrent write or Release has since put one at the front of the ordinary
// list, it calls spareLocked to set that session aside, and tries again. The caller holds
// b.evict.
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

// dropLocked evicts a session, and remembers its name and highest sequence so that
// later replays can report the gap (R170). The caller holds evict and sh.mu.
func (b *Buffers) dropLocked(sh *shard, s *buffer) {
	b.removeLocked(sh, s)
	b.dropped.add(s.name, s.highest())
	b.rememberLocked(sh, s, false)
}

// removeLocked takes a session out of its shard and out of the totals. The caller
// holds evict and sh.mu.
func (b *Buffers) removeLocked(sh *shard, s *buffer) {
	delete(sh.sessions, s.name)
	b.noteEmptyLocked(s)
	if s.links[apartSession].listed {
		b.apart--
	}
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

// trimOldestLocked drops entries from the least recently written non-empty session,
// towards a total of target bytes. It returns how many it dropped, and whether there
// was such a session. The caller holds evict.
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
		s.freeTrimmed()
		b.countLocked(before, s.size())
		sh.noteLossLocked(s)
		if s.order.count == 0 {
			sh.lists[holdingSession].remove(s)
			b.noteEmptyLocked(s)
		}
	})
	return n, found
}

// withOldestLocked calls f with the least recently written session of a list, under the
// lock of its shard, and reports whether the list had any. The caller holds evict.
//
// The shards are locked one at a time, so sessions may be written during the search.
// But a write only makes a session more recent, and no session is created while evict
// is held. So the oldest write seen in each shard remains a lower bound for that shard.
// If the chosen shard's first session is still no newer than the bounds of all other
// shards, it is the oldest (SESSION-6). Otherwise the search restarts. An empty session
// that gets an entry during the search is treated as if the entry had arrived after the
// trim.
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

// oldestShard returns the shard with the least recently written session in the given
// eviction list, or nil if there is none. bound is the log position of the last write to
// the least recently written session of all other shards.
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
