package summary

// lists has each of a person's summaries once, by its state and its claim. An ended
// session's claim does not count, because a socket keeps it until it closes.
type lists struct {
	waiting, ended, quiet        summaryList // quiet has the other states
	claimedWaiting, claimedQuiet summaryList
	failed                       summaryList // apart from the other ended ones, because their rows last longer
}

// all returns the lists, those of waiting sessions first.
func (l *lists) all() [6]*summaryList {
	return [...]*summaryList{&l.claimedWaiting, &l.waiting, &l.claimedQuiet, &l.quiet, &l.failed, &l.ended}
}

// summaryList links summaries in the order in which they were last written, claimed
// or released.
type summaryList struct{ oldest, newest *summary }

func (l *summaryList) push(m *summary) {
	m.older, m.newer = l.newest, nil
	m.inWindow = true
	if l.newest == nil {
		l.oldest = m
	} else {
		l.newest.newer = m
	}
	l.newest = m
}

// insert links m in the order of writes. It looks at the newest, and then from the oldest on.
func (l *summaryList) insert(m *summary) {
	if l.newest == nil || l.newest.written.Compare(m.written) <= 0 {
		m.moved = l.newest != nil && l.newest.moved
		l.push(m)
		return
	}
	next := l.oldest
	for next.written.Compare(m.written) <= 0 {
		next = next.newer
	}
	m.older, m.newer = next.older, next
	m.inWindow = next.inWindow
	next.older = m
	if m.older == nil {
		l.oldest = m
	} else {
		m.older.newer = m
	}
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
	claimed := t.isClaimedLocked(m)
	switch {
	case m.endedInFailure():
		return &m.holder.failed
	case m.hasEnded():
		return &m.holder.ended
	case m.waits() && claimed:
		return &m.holder.claimedWaiting
	case m.waits():
		return &m.holder.waiting
	case claimed:
		return &m.holder.claimedQuiet
	}
	return &m.holder.quiet
}

// oldest returns the least recently written summary, or nil. Those with an open question
// come after the others, and the claimed ones last (R1641); rank rises in that order.
func (l *lists) oldest() (_ *summary, rank int) {
	spare := l.quiet.oldest
	for _, m := range [...]*summary{l.ended.oldest, l.failed.oldest} {
		if spare == nil || (m != nil && m.pos < spare.pos) {
			spare = m
		}
	}
	for rank, m := range [...]*summary{spare, l.waiting.oldest, l.claimedQuiet.oldest, l.claimedWaiting.oldest} {
		if m != nil {
			return m, rank
		}
	}
	return nil, -1
}
