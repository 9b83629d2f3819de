package derived_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// Covers R1605.
func TestADamagedSummaryCostsNoOther(t *testing.T) {
	t.Parallel()
	withFile(t, historystore.Config{MaxBytes: 1 << 20}, func(t *testing.T, r *rig) {
		r.store(aeptest.Typed(0, "attention.requested", ""))
		crowd := r.crowd(40)
		r.store(startOf("damaged"))
		r.restart(t)
		r.alterFile("UPDATE checkpoint SET data = x'00' WHERE name = 'damaged'")
		for range 2 {
			r.restart(t)
			r.wantListed(slices.Concat([]string{"damaged:1"}, crowd, []string{"s:1"})...)
		}
	})
}

// Covers R1602, R1605.
func TestAStartWithoutACheckpointKeepsTheSummariesThatDoNotFit(t *testing.T) {
	t.Parallel()
	sessions := slow.Size(2000, 20_000)
	withFile(t, historystore.Config{MaxBytes: 256 << 20}, func(t *testing.T, r *rig) {
		for events := range slices.Chunk(questionsOf("ann", sessions, 20<<20/sessions), 100) {
			r.store(events...)
		}
		r.stop(t)
		r.alterFile("DELETE FROM checkpoint")
		r.start(t)
		if !r.hub.StoredFleet("blue").Summaries.HasCataloged() {
			t.Fatal("all summaries fit into memory")
		}
		for i := range sessions {
			if got := r.eventsOf(fmt.Sprint("ann", i)); got != 1 {
				t.Fatalf("session %d has %d events", i, got)
			}
		}
	})
}

func (r *rig) alterFile(statement string) {
	r.t.Helper()
	db, err := sqldb.Open(sqldb.Source(r.cfg.Path, 0))
	if err != nil {
		r.t.Fatal(err)
	}
	if err := errors.Join(db.Exec(statement), db.Close()); err != nil {
		r.t.Fatal(err)
	}
}

// Covers R1863.
func TestAStartLoadsEachPersonsRows(t *testing.T) {
	t.Parallel()
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(questionsOf("alice", 1, 1)...)
		var ended []string
		for i := range 1500 {
			ended = append(ended, aeptest.OfSession(fmt.Sprint("end", i), aeptest.Typed(0, "session.ended", fmt.Sprintf(`,"sluiceperson":"p%d"`, min(i/300, 1)))))
		}
		for some := range slices.Chunk(append(ended, questionsOf("bob", 10_500, 1)...), 500) {
			r.store(some...)
		}
		rows := func() []string {
			return slices.Sorted(slices.Values(r.hub.StoredFleet("blue").Summaries.RowNames()))
		}
		before := rows()
		r.restart(t)
		if after := rows(); !slices.Equal(before, after) || !slices.Contains(after, "alice0") || !slices.Contains(after, "end0") {
			t.Errorf("%d rows before and %d after; want the same, with alice0 and end0", len(before), len(after))
		}
	})
}
