package derived_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// This is the table in the comment of Lose. Of the summaries, "earlier" precedes the loss,
// and "later" follows it and begins in mid-session. Covers DERIVED-3.
func TestWhatEachCauseOfALossReaches(t *testing.T) {
	t.Parallel()
	f := func(cause derived.Cause, fleet, want string) {
		t.Helper()
		withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
			state := derived.New(r.hub) // the sink's own is private; this one tells the same hub
			state.UseJournal(r.journal, new(sync.Mutex))
			if _, err := state.Open(t.Context(), history.Start{Log: r.journal.State()}); err != nil {
				t.Fatal(err)
			}
			r.store(aeptest.OfSession("earlier", aeptest.Typed(0, "attention.requested", "")))
			blue := r.hub.StoredFleet("blue")
			since := r.hub.Usage.CompleteSince(blue.Usage)
			time.Sleep(time.Minute)

			through := history.Cursor{Batch: 1, Index: 9, Time: time.Now().UnixMilli()} // between the two
			state.Lose(derived.Loss{Cause: cause, Fleet: fleet, Through: through})
			r.store(aeptest.OfSession("later", aeptest.Typed(7, "attention.requested", "")))

			var reached []string
			if r.hub.Usage.CompleteSince(blue.Usage).After(since) {
				reached = append(reached, "totals")
			}
			for _, session := range []string{"earlier", "later"} {
				listed := blue.Summaries.Listed(session, nil, new(aep.Filter), aep.CeilingAt(aep.LevelNone), summary.Claim{})
				if strings.Contains(string(listed), `"incomplete":true`) {
					reached = append(reached, session)
				}
			}
			if blue.Buffers.LastLoss() != 0 {
				reached = append(reached, "buffers")
			}
			if got := strings.Join(reached, " "); got != want {
				t.Errorf("cause %d in fleet %q reaches %q of blue, want %q", cause, fleet, got, want)
			}
		})
	}
	f(derived.TrimmedBeforeStart, "blue", "totals later buffers")
	f(derived.TrimmedBeforeStart, "red", "")
	f(derived.TrimmedUnread, "blue", "totals earlier later buffers")
	f(derived.TrimmedUnread, "red", "")
	f(derived.DamagedBatch, "", "totals earlier later buffers")
	f(derived.ErasedUnread, "blue", "totals")
	f(derived.ErasedUnread, "red", "")
	f(derived.NotRefilled, "", "buffers")
	f(derived.NotRefilled, "blue", "buffers")
	f(derived.NotRefilled, "red", "")
}
