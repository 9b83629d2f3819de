package summary

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// These limits decide which sessions have a row in the live session list. Every client that watches
// the list first gets a snapshot of all rows, so fewer sessions have a row than have a summary
// (R1101).
const (
	maxRows      = 10_000 // of a fleet's waiting sessions, and again of its other open ones
	maxEndedRows = 1000
	silentRowFor = 24 * time.Hour
	endedRowFor  = time.Hour
	failedRowFor = silentRowFor // a failure in the night is still there in the morning
)

// sweep decides which sessions now have a row in the live session list. It removes the rows that
// are too old or over the limits on their number, and queues an update for those that have changed
// with time. If list is set, it returns the names of the sessions that have a row.
func (t *Table) sweep(now int64, list bool) (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := sweeper{t: t, now: now, list: list}
	walks := make([]rowWalk, len(t.people))
	for _, class := range [...]uint8{ClassWaiting, ClassQuiet, ClassEnded} {
		room := RowsOfClass(class)
		for i, p := range t.people {
			walks[i] = p.walk(class, room)
		}
		s.deal(walks, room)
	}
	return s.names
}

// rowWalk iterates over one person's summaries of one class (waiting, quiet or ended), to choose
// those that get a row in the live session list. Each class has two lists, each walked newest
// first. The first has the sessions whose agent is connected for commands (R1641), or in the ended
// class the failed ones; the second has the rest. Only summaries that the walk has passed are
// marked inWindow and can have a row.
type rowWalk struct {
	at, then *summary // in this list and in the next; either may be nil
	skips    int      // how many more that are too old it may pass
}

func (l *lists) walk(class uint8, skips int) rowWalk {
	switch class {
	case ClassWaiting:
		return rowWalk{l.claimedWaiting.newest, l.waiting.newest, skips}
	case ClassQuiet:
		return rowWalk{l.claimedQuiet.newest, l.quiet.newest, skips}
	}
	return rowWalk{l.failed.newest, l.ended.newest, skips}
}

// sweeper is the state of a sweep. It needs the table's mu.
type sweeper struct {
	t     *Table
	now   int64
	list  bool
	names []string
}

// deal hands out up to room rows round-robin, one to each person's walk in each round, so that
// one person cannot take them all (R1860).
func (s *sweeper) deal(walks []rowWalk, room int) {
	for len(walks) > 0 {
		left := 0
		for i := range walks {
			if s.seek(&walks[i]) {
				walks[left] = walks[i]
				left++
			}
		}
		walks = walks[:left]
		if left > room {
			slices.SortFunc(walks, func(a, b rowWalk) int { return byRightToRow(a.at, b.at) })
			for _, w := range walks[room:] {
				s.shut(w.at)
				s.shut(w.then)
			}
			walks = walks[:room]
		}
		for i := range walks {
			if s.list {
				s.names = append(s.names, walks[i].at.name)
			}
			s.pass(&walks[i])
		}
		room -= len(walks)
	}
}

// byRightToRow puts claimed summaries first, and then the most recently written.
func byRightToRow(a, b *summary) int {
	switch {
	case a.claim == b.claim || a.hasEnded():
		return b.written.Compare(a.written)
	case a.claim == claimPresent:
		return -1
	}
	return 1
}

// seek moves w to its next summary that is recent enough for a row, and reports whether there
// is one.
func (s *sweeper) seek(w *rowWalk) bool {
	for w.at != nil || w.then != nil {
		switch m := w.at; {
		case m != nil && m.isRecent(s.now):
			return true
		case m != nil && w.skips > 0 && (m.moved || m.waits() || m.isAttached()): // more recent ones may follow
			w.skips--
			s.pass(w)
		default:
			s.shut(m)
			w.at, w.then = w.then, nil
		}
	}
	return false
}

// pass takes w's summary into the window.
func (s *sweeper) pass(w *rowWalk) {
	w.at.inWindow = true
	s.t.refreshLocked(w.at, s.now)
	w.at = w.at.older
}

// shut removes m and all older summaries of its list from the live session list, by clearing their
// inWindow flag. m may be nil.
func (s *sweeper) shut(m *summary) {
	for ; m != nil && m.inWindow; m = m.older {
		m.inWindow = false
		s.t.refreshLocked(m, s.now)
	}
}

// refreshLocked notes a summary whose row has come, gone or changed with time.
func (t *Table) refreshLocked(m *summary, now int64) {
	hasRow := m.inWindow && m.isRecent(now)
	if !hasRow && !m.hasRow {
		return
	}
	heard := m.heard(now)
	hasExpired := m.expiryMillis != 0 && m.expiryMillis <= now
	if hasRow != m.hasRow || heard != m.wasHeard || hasExpired {
		m.hasRow, m.wasHeard = hasRow, heard
		m.expiryMillis = 0 // the next row sets it
		t.noteLocked(m, false)
	}
}

// isAttached reports whether a session is claimed and has not ended, as those of live kept questions are.
func (m *summary) isAttached() bool { return m.claim == claimPresent && !m.hasEnded() }

// isRecent reports whether a summary is recent enough to have a row.
func (m *summary) isRecent(now int64) bool {
	switch {
	case m.endedInFailure():
		return now-m.millis < failedRowFor.Milliseconds()
	case m.hasEnded():
		return now-m.millis < endedRowFor.Milliseconds()
	case m.claim == claimPresent && aep.IsKeptSession(m.name): // its answer may wait for days
		return true
	case m.waits():
		if m.claim == claimPresent || now-m.lastHeard() < silentRowFor.Milliseconds() {
			return true
		}
		return now < m.allStaleFrom() // a question may still be answered out of band
	}
	return now-m.millis < silentRowFor.Milliseconds()
}
