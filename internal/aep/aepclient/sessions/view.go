package sessions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxRows bounds a View, far above what a relay lists.
const maxRows = 1 << 20

var errTooManyRows = fmt.Errorf("the relay has sent more than %d sessions (fixed limit): use a filter", maxRows)

type key struct{ fleet, name string }

// View holds the rows of a watch. It shows a snapshot only when that is whole.
// The zero value is ready to use.
type View struct {
	rows     map[key]*Session // nil before the first snapshot
	arriving map[key]*Session // nil outside a snapshot
	ahead    time.Duration    // the relay's clock, less ours
	outdated string           // of the snapshot that is arriving
	outage   string           // why rows may be out of date
}

// Change is a row before and after a frame. Nil stands for no row.
type Change struct{ Old, New *Session }

// Apply folds in a frame that has arrived at a time, and returns the rows that it
// may have changed, the most urgent first.
func (v *View) Apply(f Frame, at time.Time) (changes []Change, err error) {
	rows, k := v.rows, key{f.Fleet, f.Name}
	if v.arriving != nil {
		rows = v.arriving
	}
	old := rows[k]
	switch {
	case f.Type == Snapshot:
		v.arriving = map[key]*Session{}
		v.outdated = f.Outdated
		if !f.Now.IsZero() {
			v.ahead = f.Now.Sub(at)
		}
	case f.Type == SnapshotEnd && v.arriving != nil:
		return v.endSnapshot(), nil
	case f.Type == RowRemoved:
		delete(rows, k)
	case f.Type == Row && len(rows) >= maxRows:
		return nil, errTooManyRows
	case f.Type == Row && rows != nil:
		rows[k] = new(f.Session)
	}
	if v.arriving != nil || old == rows[k] {
		return nil, nil
	}
	return []Change{{old, rows[k]}}, nil
}

func (v *View) endSnapshot() (changes []Change) {
	before := v.rows
	v.rows = v.arriving
	v.arriving = nil
	v.outage = OutdatedText(v.outdated)
	for _, s := range v.Rows() {
		k := key{s.Fleet, s.Name}
		changes = append(changes, Change{before[k], s})
		delete(before, k)
	}
	for _, s := range slices.SortedFunc(maps.Values(before), byUrgency) {
		changes = append(changes, Change{Old: s})
	}
	return changes
}

// Outage marks the rows as out of date until the next snapshot, and says why.
func (v *View) Outage(text string) { v.outage, v.arriving = text, nil }

// Rows returns the rows, which are shared and immutable, the most urgent first.
func (v *View) Rows() []*Session { return slices.SortedFunc(maps.Values(v.rows), byUrgency) }

// Shown is Rows with an adapter's session and its paired OpenTelemetry session as
// one row (R1246).
func (v *View) Shown() []*Session { return mergePairs(v.Rows()) }

// byUrgency puts first who has waited longest. Other sessions go by project and
// name, so that they stay in place.
func byUrgency(a, b *Session) int {
	order := cmp.Compare(a.rank(), b.rank())
	if order == 0 && a.State == "waiting" {
		order = a.Since.Compare(b.Since)
	}
	return cmp.Or(order, cmp.Compare(a.Project, b.Project), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Fleet, b.Fleet))
}

// shownStates are the results of ShownState, the most urgent first.
var shownStates = []string{"waiting", "paused", "active", "idle", "stale", "silent", "ended"}

func (s *Session) rank() int {
	rank := 2 * slices.Index(shownStates, s.ShownState())
	if rank < 0 {
		rank = 2 * len(shownStates)
	}
	if s.silent() {
		rank++
	}
	return rank
}

// silent reports whether a session needs its agent, and that is no longer heard from.
func (s *Session) silent() bool {
	return s.Heard != nil && !*s.Heard && !s.Ended() && !s.isBetweenRuns()
}
