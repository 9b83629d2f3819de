package summary

// lists groups one person's session summaries by state, and by whether the session is claimed: an
// agent's socket has registered to receive its commands. Each summary is in exactly one list. A
// claim on an ended session is ignored, because a socket keeps its claims until it closes.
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

// insert links m into the list at its place in the order of writes. It tries the newest end
// first, and otherwise searches from the oldest.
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

// oldest returns the person's summary that should be evicted first, or nil. That is the oldest one
// of the lowest rank. A session is claimed if its agent is connected for commands. The ranks are:
// 0, ended, or unclaimed without an unanswered question; 1, unclaimed with one; 2, claimed without
// one; 3, claimed with one (R1641).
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
