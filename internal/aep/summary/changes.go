package summary

import (
	"time"
)

// Which sessions have a row (R1101).
const (
	maxRows      = 10_000 // of a fleet's waiting sessions, and again of its other open ones
	maxEndedRows = 1000
	silentRowFor = 24 * time.Hour
	endedRowFor  = time.Hour
)

// maxChanges bounds one fleet's set of changed sessions.
const maxChanges = 1 << 15

// changes are the sessions of one fleet whose rows may have changed. Guarded by the
// table's mu.
type changes struct {
	routine, urgent map[string]struct{}
	all             bool // any row may have changed; the sets are incomplete
}

// TakeChanges returns the sessions whose rows may have changed, appeared or
// gone since it last returned them. On a tick it returns all of them, and applies
// the passing of time; otherwise only those whose questions have changed. If all is
// true, names is incomplete, and the caller must compare all rows. Off the
// loops.
func (t *Table) TakeChanges(tick bool) (names []string, all bool) {
	if tick {
		t.sweep(time.Now().UnixMilli(), false)
	}
	t.mu.Lock()
	taken := changes{urgent: t.changes.urgent}
	t.changes.urgent = nil
	if tick {
		taken.routine, taken.all = t.changes.routine, t.changes.all
		t.changes = changes{}
	}
	t.mu.Unlock()
	for name := range taken.urgent {
		delete(taken.routine, name)
		names = append(names, name)
	}
	for name := range taken.routine {
		names = append(names, name)
	}
	return names, taken.all
}

// NoteAll says that any row may have changed for a reason other than its events.
func (t *Table) NoteAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes.all = true
}

func (t *Table) noteLocked(m *summary, urgent bool) {
	if !t.set.IsWatched() {
		return
	}
	set := &t.changes.routine
	if urgent {
		set = &t.changes.urgent
		select {
		case t.set.urgent <- struct{}{}:
		default:
		}
	}
	if *set == nil {
		*set = map[string]struct{}{}
	}
	if len(*set) < maxChanges {
		(*set)[m.name] = struct{}{}
	} else {
		t.changes.all = true
	}
}

// sweep notes the rows that time has changed, and takes away those that are too old
// or too many. If list is set, it returns the names of the others.
//
// Only a list's window, its newest summaries, can have rows. The window of the
// unclaimed ones has the room that the claimed ones leave (R1641).
func (t *Table) sweep(now int64, list bool) (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sweepList := func(l *summaryList, window int) (rows int) {
		for m := l.newest; m != nil && (window > 0 || m.inWindow); m = m.older {
			m.inWindow = window > 0
			window--
			t.refreshLocked(m, now)
			if !m.hasRow {
				continue
			}
			rows++
			if list {
				names = append(names, m.name)
			}
		}
		return rows
	}
	claimed := sweepList(&t.claimedWaiting, maxRows)
	sweepList(&t.waiting, maxRows-claimed)
	claimed = sweepList(&t.claimedQuiet, maxRows)
	sweepList(&t.quiet, maxRows-claimed)
	sweepList(&t.ended, maxEndedRows)
	return names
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

// isRecent reports whether a summary is young enough for a row.
func (m *summary) isRecent(now int64) bool {
	switch {
	case m.hasEnded():
		return now-m.millis < endedRowFor.Milliseconds()
	case m.waits():
		return m.claim == claimPresent || now-m.lastHeard() < silentRowFor.Milliseconds()
	}
	return now-m.millis < silentRowFor.Milliseconds()
}
