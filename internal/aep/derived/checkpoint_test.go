package derived_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
)

// Covers R1601.
func TestASaveWritesOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		wantSavedAfter := func(d time.Duration, want int64) {
			t.Helper()
			time.Sleep(d)
			if n := r.file.saved.Swap(0); n != want {
				t.Errorf("%d summaries were saved, want %d", n, want)
			}
		}
		for i := range 200 {
			r.store(startOf(fmt.Sprint("other", i)))
		}
		wantSavedAfter(9*time.Minute, 0)
		wantSavedAfter(2*time.Minute, 200)
		r.store(aeptest.OfSession("other7", aeptest.Typed(1, "progress.status", "")))
		wantSavedAfter(30*time.Minute, 1)
	})
}

// A deletion wakes the saver, which wants the lock that the sink holds while it waits for
// the file. If the saver's wait stopped the simulated clock, this test would hang.
func TestTimePassesWhileTheSinkWaitsForTheFile(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		last := r.overflow()
		r.file.getTime.Store(int64(time.Millisecond))
		before := r.file.lookups.Load()
		r.submit(
			history.Record{Kind: history.KindDelete, Fleet: "blue", Session: last},
			history.Record{Fleet: "blue", Session: "new", Text: []byte(aeptest.OfSession("new", aeptest.Typed(0, "session.started", "")))},
		)
		if r.file.lookups.Load() == before {
			t.Error("the sink did not read the file")
		}
	})
}
