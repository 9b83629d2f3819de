package firehosestore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/upstream/state"
)

// F67: another relay's batch undoes neither a takedown nor a newer revision.
func TestDecisionsSurviveBatches(t *testing.T) {
	a := fresh(t)
	row := state.Repo{DID: "did:plc:a", HostID: saved(t, a, host("a.example")), Announced: true, Rev: "2", UpstreamStatus: "deleted"}
	b := reopen(t, a.cfg.Path)
	takedown := state.Decision{ID: 1, Relay: 7, DID: row.DID, Status: "takendown"}
	wantErr(t, "takedown", a.Decide(takedown), nil)
	wantErr(t, "batch", b.Apply(state.Batch{Repos: []state.Repo{row}}), nil)
	wantErr(t, "late batch", a.Apply(state.Batch{Repos: []state.Repo{{DID: row.DID, Rev: "1"}}}), nil)
	takedown.Apply(&row)
	wantRepo(t, b, row)

	later := []state.Decision{{ID: 2, DID: row.DID}, {ID: 3, Relay: 7, DID: row.DID, Reset: true}}
	for _, d := range later {
		wantErr(t, "restore", a.Decide(d), nil)
		d.Apply(&row)
		wantRepo(t, b, row)
	}
	if got, err := b.Decisions(1); err != nil || !slices.Equal(got, later) {
		t.Errorf("%+v, %v", got, err)
	}

	outside(t, a.cfg.Path, fmt.Sprintf("UPDATE decisions SET id = %d WHERE id = 3", keptDecisions))
	wantErr(t, "host", a.Decide(state.Decision{Hostname: "a.example"}), nil)
	if got, err := b.Decisions(0); err != nil || len(got) != 3 || got[0].ID != 2 || got[2].Hostname != "a.example" {
		t.Errorf("past the bound: %+v, %v", got, err)
	}
}

// F71: a database without the additions opens whole and keeps its version.
func TestExtendsOlderDatabase(t *testing.T) {
	s := fresh(t)
	row := state.Repo{DID: "did:plc:a", HostID: saved(t, s, host("a.example")), Rev: "2", Status: "takendown"}
	wantErr(t, "batch", s.Apply(state.Batch{Repos: []state.Repo{row}}), nil)
	wantErr(t, "close", s.Close(), nil)
	outside(t, s.cfg.Path, "DROP TABLE decisions")
	outside(t, s.cfg.Path, "ALTER TABLE repos DROP COLUMN announced_by")
	s = reopen(t, s.cfg.Path)
	wantRepo(t, s, row)
	wantErr(t, "decide", s.Decide(state.Decision{DID: row.DID, Reset: true}), nil)
	if version, err := schema.Version(s.opened.Load().writer); version != 1 || err != nil {
		t.Errorf("version %d, %v", version, err)
	}
}
