package firehosestore

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

// F67: another relay's batch undoes neither a takedown nor a newer revision.
// Also covers F71.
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

// F64: a row is foreign to a store that was open when another one wrote it.
func TestForeignRevisions(t *testing.T) {
	a := fresh(t)
	own := state.Repo{DID: "did:plc:a", HostID: saved(t, a, host("a.example")), Rev: "2"}
	foreign := own
	foreign.Foreign = true
	b := reopen(t, a.cfg.Path)
	wantErr(t, "batch", a.Apply(state.Batch{Repos: []state.Repo{own}}), nil)
	wantRepo(t, a, own)
	wantRepo(t, b, foreign)
	wantRepo(t, reopen(t, a.cfg.Path), own)
	for _, row := range []state.Repo{foreign, own} { // while b catches up, and after
		wantErr(t, "batch", b.Apply(state.Batch{Repos: []state.Repo{row}}), nil)
		wantRepo(t, b, row)
	}
}

// F71: a database without the additions opens whole and keeps its version. It
// still takes the rows of a program that does not know them.
func TestExtendsOlderDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "firehose.db")
	const insertRepo = "INSERT INTO repos (did, host_id, rev, commit_cid, data_cid, status, upstream_status) VALUES "
	older := other(t, path)
	wantErr(t, "create", schema.Migrate(older, func(int) error {
		return older.Script(`INSERT INTO firehose_meta VALUES ('reserved', 65536);
			INSERT INTO hosts VALUES (1, 'a.example', 0, 'active', 7, 0, 1, '2026-07-09T10:00:00.123Z', '2026-07-09T10:00:00.123Z');` +
			insertRepo + "('did:plc:a', 1, '2', x'01', x'02', 'takendown', 'deleted')")
	}), nil)
	wantErr(t, "close", older.Close(), nil)

	s := reopen(t, path)
	if st, err := s.Load(); st.Reserved != 65536 || err != nil {
		t.Errorf("numbers: %+v, %v", st, err)
	}
	if hosts, err := s.Hosts(); len(hosts) != 1 || hosts[0].LastSeq != 7 || err != nil {
		t.Errorf("hosts: %+v, %v", hosts, err)
	}
	wantRepo(t, s, state.Repo{
		DID: "did:plc:a", HostID: 1, Rev: "2", Commit: []byte{1}, Data: []byte{2}, Status: "takendown", UpstreamStatus: "deleted",
	})
	wantErr(t, "decide", s.Decide(state.Decision{DID: "did:plc:a", Reset: true}), nil)
	if version, err := schema.Version(s.opened.Load().Writer); version != 1 || err != nil {
		t.Errorf("version %d, %v", version, err)
	}
	outside(t, path, insertRepo+"('did:plc:b', 1, '3', NULL, NULL, '', '')")
	wantRepo(t, s, state.Repo{DID: "did:plc:b", HostID: 1, Rev: "3"})
}
