package listing

import (
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// FleetRow is a session's row with its claim.
type FleetRow struct {
	fleet *hub.Fleet
	summary.Row
}

// RowOf returns a session's row, and false if it has none. Off the loops.
func (t *Watches) RowOf(f *hub.Fleet, session string) (FleetRow, bool) {
	r, ok := f.Summaries.Row(session)
	if !ok {
		return FleetRow{}, false
	}
	r.SetClaim(t.router.ClaimOn(f, session))
	if r.Connected && !r.Protected { // another node had the claim before the first event
		t.router.ReportClaim(f, session)
	}
	return FleetRow{f, r}, true
}

// NoteChanges starts or stops tracking the changes that affect the live session list: changes to
// session summaries, and to which sessions have an agent connected to another node. One goroutine
// at a time.
func (t *Watches) NoteChanges(on bool) {
	if t.hub.Summaries.NoteChanges(on) {
		t.router.MirrorClaims(on)
	}
}
