package summary

import (
	"time"
)

// maxChanges bounds one fleet's set of changed sessions.
const maxChanges = 1 << 15

// changes are the sessions of one fleet whose rows may have changed. Guarded by the
// table's mu.
type changes struct {
	routine, urgent map[string]struct{}
	all             bool // any row may have changed; the sets are incomplete
}

// TakeChanges returns, and then forgets, the sessions whose rows in the live session list may have
// changed, appeared or disappeared. With tick, which the periodic update sets, it first looks for
// rows that have changed or expired with time, and returns every changed session. Without tick, it
// returns only those whose questions to a person have changed. If all is true, names is incomplete,
// and the caller must compare all rows. Do not call it on an event loop.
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

// HasChanges reports whether [Table.TakeChanges] has changes to return, not counting those that
// the passing of time may cause.
func (t *Table) HasChanges() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changes.all || len(t.changes.routine)+len(t.changes.urgent) > 0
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
