package summary

import "cmp"

// summaryList links summaries in the order of their latest writes.
type summaryList struct{ oldest, newest *summary }

func (l *summaryList) push(m *summary) {
	m.older, m.newer = l.newest, nil
	if l.newest == nil {
		l.oldest = m
	} else {
		l.newest.newer = m
	}
	l.newest = m
}

func (l *summaryList) remove(m *summary) {
	if m.older == nil {
		l.oldest = m.newer
	} else {
		m.older.newer = m.newer
	}
	if m.newer == nil {
		l.newest = m.older
	} else {
		m.newer.older = m.older
	}
}

func (t *Table) listOf(m *summary) *summaryList {
	switch {
	case m.hasEnded():
		return &t.ended
	case m.waits():
		return &t.waiting
	}
	return &t.quiet
}

// oldestLocked returns the least recently written summary, one with an open question
// only if there is no other.
func (t *Table) oldestLocked() *summary {
	if q, e := t.quiet.oldest, t.ended.oldest; q != nil && e != nil && e.pos < q.pos {
		return e
	}
	return cmp.Or(t.quiet.oldest, t.ended.oldest, t.waiting.oldest)
}
