package derived_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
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

// Covers R1601.
func TestASlowDiskGetsASaveInFewerCommits(t *testing.T) {
	t.Parallel()
	const sessions = 1200
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		for i, c := range []struct {
			wait  time.Duration
			parts int64
		}{
			{10 * time.Millisecond, 4},
			{time.Minute, 3}, // a stall does not make one part of all
			{200 * time.Microsecond, 13},
		} {
			var events []string
			for n := range sessions {
				events = append(events, startOf(fmt.Sprint("round", i, "-", n)))
			}
			r.file.saveWait.Store(int64(c.wait))
			r.file.parts.Store(0)
			r.store(events...)
			time.Sleep(11 * time.Minute)
			if parts, saved := r.file.parts.Load(), r.file.saved.Swap(0); parts != c.parts || saved != sessions {
				t.Errorf("with a wait of %s: %d summaries in %d parts, want %d in %d", c.wait, saved, parts, sessions, c.parts)
			}
		}
	})
}

// Covers R1601.
func TestPartsStaySmallWhileEventsArrive(t *testing.T) {
	t.Parallel()
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		var events []string
		for n := range 380 {
			events = append(events, startOf(fmt.Sprint("early", n)))
		}
		r.store(events...)
		r.file.saveWait.Store(int64(10 * time.Millisecond))
		r.file.parts.Store(0)
		var publish func()
		publish = func() {
			r.store(startOf(fmt.Sprint("late", r.file.parts.Load())))
			r.file.afterPart.Store(&publish)
		}
		r.file.afterPart.Store(&publish)
		time.Sleep(11 * time.Minute)
		r.file.afterPart.Store(nil)
		if parts := r.file.parts.Load(); parts != 4 {
			t.Errorf("the save had %d parts, want 4", parts)
		}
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
