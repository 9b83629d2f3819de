package aepserver

import (
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// row is a session's row with its claim.
type row struct {
	fleet *hub.Fleet
	summary.Row
}

// rowOf returns a session's row, and false if it has none. Off the loops.
func (t *watches) rowOf(f *hub.Fleet, session string) (row, bool) {
	r, ok := f.Summaries.Row(session)
	if ok {
		r.SetClaim(t.router.ClaimOn(f, session))
	}
	return row{f, r}, ok
}

// noteChanges starts or stops following what changes rows. One goroutine at a time.
func (t *watches) noteChanges(on bool) {
	if t.hub.Summaries.NoteChanges(on) {
		t.router.MirrorClaims(on)
	}
}

// rowsOf returns a fleet's rows: those with a question, then the others, then the
// ended ones, each with the most recently written first. Off the loops.
func (t *watches) rowsOf(f *hub.Fleet) (rows []row) {
	// One lock for each row, so that ingest never waits for the whole list.
	for _, name := range f.Summaries.RowNames() {
		if r, ok := t.rowOf(f, name); ok {
			rows = append(rows, r)
		}
	}
	return rows
}
