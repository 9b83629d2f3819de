package aepserver

import "github.com/sluice-relay/sluice/internal/aep/summary"

// rowKey names a session.
type rowKey struct {
	fleet   *fleet
	session string
}

// row is a session's row with its claim.
type row struct {
	fleet *fleet
	summary.Row
}

// rowOf returns a session's row, and false if it has none. Off the loops.
func (s *Surface) rowOf(f *fleet, session string) (row, bool) {
	r, ok := f.summaries.Row(session)
	if ok {
		r.SetClaim(s.claimOn(rowKey{f, session}))
	}
	return row{f, r}, ok
}

// noteChanges starts or stops following what changes rows. One goroutine at a time.
func (s *Surface) noteChanges(on bool) {
	if s.hub.summaries.NoteChanges(on) {
		s.mirrorClaims(on)
	}
}

// rowsOf returns a fleet's rows: those with a question, then the others, then the
// ended ones, each with the most recently written first. Off the loops.
func (s *Surface) rowsOf(f *fleet) (rows []row) {
	// One lock for each row, so that ingest never waits for the whole list.
	for _, name := range f.summaries.RowNames() {
		if r, ok := s.rowOf(f, name); ok {
			rows = append(rows, r)
		}
	}
	return rows
}
