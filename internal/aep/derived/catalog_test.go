package derived_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1602, R1603.
func TestSummariesWithoutRoomStayInTheFile(t *testing.T) {
	t.Parallel()
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.Typed(0, "session.started", ""), aeptest.Typed(1, "progress.status", ""))
		crowd := r.FillSummaries(200)
		if r.Hub.StoredFleet("blue").Summaries.HighestSeq("s") != 0 {
			t.Fatal("the summary is still in memory")
		}
		r.WantListed(append(crowd, "s:2")...)
		r.Restart(t)
		r.WantListed(append(crowd, "s:2")...)
		r.Append(aeptest.Typed(1, "progress.status", ""), aeptest.Typed(2, "progress.status", ""))
		r.WantListed(slices.Insert(crowd, 0, "s:3")...)
		if n := r.Hub.Summaries.Reloaded(); n != 1 {
			t.Errorf("%d summaries count as reloaded, want 1", n)
		}
	})
}

// Covers R1610.
func TestSummariesExpireUnlessTheirAgentIsThere(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.StartOf("ann", "claimed"))
		r.Append(aeptest.Typed(0, "attention.requested", ""))
		r.SocketWith("t-blue", aeptest.HelloClaiming("ann", "claimed"))
		time.Sleep(9 * time.Minute)
		r.WantListed("s:1", "claimed:1")
		time.Sleep(2 * time.Minute)
		if _, kept := r.Hub.StoredFleet("blue").Summaries.ExtentOf("s"); kept {
			t.Error("the summary outlives the history's age")
		}

		r.Restart(t)
		time.Sleep(80 * time.Second)
		r.WantListed("claimed:1")
		time.Sleep(time.Minute)
		r.WantListed()
		r.Restart(t)
		r.WantListed()
	})
}
