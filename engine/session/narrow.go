package session

import (
	"math"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Interest describes which entries and gaps a reader needs, so that a Merge can use the
// index to skip the rest. Its fields describe filters as sets of search keys. The sets
// are shared and must not change.
type Interest struct {
	// Entries are the keys of the reader's filter. Without any, nothing is left out.
	Entries [][]uint64
	// Gaps, if not empty, limits the gaps that the reader needs to those of sessions
	// which hold an entry matching these keys.
	Gaps [][]uint64
	// AnyGap says that the reader only needs to know whether any session has a gap, not
	// which one. The gaps that exist when the Merge starts may then be reported as one Step
	// with an empty Session. AnyGap is ignored if Gaps is set.
	AnyGap bool
}

// Narrow lets m skip what the reader does not need. It has no effect on a Merge of named
// sessions. Call it before Next.
func (m *Merge) Narrow(to Interest) {
	if len(m.sessions) == 0 && len(to.Entries) > 0 {
		m.interest = to
		m.begin(m.sources)
	}
}

// listNarrowly does one step of choosing which sessions to replay from m.sources[0], the
// Buffers being opened: those in which the index finds entries that may match the
// reader's filter, and those that have lost entries (gaps). It must look for gaps after
// the index search. The search cannot find an entry that was dropped before it was
// indexed, so the reader can learn of that entry only through its session's gap.
func (m *Merge) listNarrowly() (step Step) {
	b, found := m.sources[0], m.search.found
	var gapped []string
	switch {
	case !m.search.Done():
		return Step{Scanned: m.search.Advance()}
	case m.visible != nil && !m.visible.Done():
		return Step{Scanned: m.visible.Advance()}
	case m.visible != nil:
		gapped, m.shard = m.visible.Sessions(), Shards
	case !m.seekLoss():
		step.Scanned = Shards
	case len(m.interest.Gaps) > 0:
		m.visible = b.search(m.interest.Gaps, span{1, b.log.Next()})
	case m.interest.AnyGap:
		first, scanned := b.shards[m.shard].gappedSince(m.from, 1)
		step = Step{Gap: len(first) > 0, Scanned: scanned}
		m.shard++
		if step.Gap {
			m.shard = Shards
		}
	default:
		gapped, step.Scanned = b.shards[m.shard].gappedSince(m.from, math.MaxInt)
		m.shard++
	}
	m.names = slices.DeleteFunc(gapped, func(name string) bool { return found[name] != nil })
	if m.shard == Shards {
		m.names = append(m.names, m.search.Sessions()...)
		m.narrowIncluded()
	}
	step.Scanned += len(m.names)
	return step
}

// seekLoss moves to the next shard that may have a gap for the reader, and reports whether
// there is one.
func (m *Merge) seekLoss() bool {
	for ; m.shard < Shards; m.shard++ {
		sh := &m.sources[0].shards[m.shard]
		sh.mu.Lock()
		lost := sh.lost
		sh.mu.Unlock()
		if lost >= m.from {
			return true
		}
	}
	return false
}

// narrowIncluded makes the cursor of the session that Merge.Include added skip the
// entries which the index search did not find. This is a separate step because that
// cursor was created before the search ran.
func (m *Merge) narrowIncluded() {
	sh := m.sources[0].shard(m.included)
	for _, c := range m.cursors {
		if c.shard == sh && c.name == m.included {
			c.wanted, c.narrowed = m.search.found[c.name], true
		}
	}
}

// gappedSince returns up to limit sessions that may lack an entry at or after p.
func (sh *shard) gappedSince(p stream.Pos, limit int) (names []string, scanned int) {
	for name, lost := range sh.losses {
		scanned++
		if lost >= p {
			names = append(names, name)
		}
		if len(names) == limit {
			break
		}
	}
	return names, scanned
}

// losses yields each known session and the position of its last gap, under sh.mu.
func (sh *shard) losses(yield func(string, stream.Pos) bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, generation := range []map[string]eviction{sh.evicted.young, sh.evicted.old} {
		for name, past := range generation {
			if !yield(name, past.written) {
				return
			}
		}
	}
	for name, s := range sh.sessions {
		if !yield(name, max(s.lost, s.lastHole)) {
			return
		}
	}
}

// noteLossLocked must follow each change of s.lost or s.lastHole. The caller holds sh.mu.
func (sh *shard) noteLossLocked(s *buffer) { sh.lost = max(sh.lost, s.lost, s.lastHole) }

// seek considers the entries with from <= Pos < before, and returns the one that arrived
// first and the one with the lowest sequence. If the cursor is narrowed to the results of
// an index search, seek first advances from to the next result. It skips nothing up to
// the session's last hole, because a hole is reported only when the cursor reaches the
// entry after it.
func (c *cursor) seek(s *buffer, from, before stream.Pos) (first, lowest point, scanned int) {
	if c.narrowed && from > s.lastHole {
		for len(c.wanted) > 0 && c.wanted[0].before <= from {
			c.wanted = c.wanted[1:]
		}
		if len(c.wanted) == 0 {
			return point{}, point{}, 0
		}
		from = max(from, c.wanted[0].from)
	}
	return s.order.arrived(from, before)
}
