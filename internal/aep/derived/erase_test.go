package derived_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1608, R1610.
func TestASecondRelaySparesTheSummariesOfClaimedSessions(t *testing.T) {
	withFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *rig) {
		r.store(startOf("claimed"))
		r.claim("claimed")
		time.Sleep(15 * time.Second)
		other := rig{cfg: r.cfg}
		other.start(t)
		for range 100 {
			time.Sleep(10 * time.Second)
			if _, kept := other.hub.StoredFleet("blue").Summaries.ExtentOf("claimed"); !kept {
				t.Fatal("the other relay has erased the summary")
			}
		}
	})
}

// Covers R1611.
func TestStoredSummariesAreBounded(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(aeptest.Typed(0, "attention.requested", ""))
		r.store(startOf("claimed"))
		r.store(startOf("old"))
		r.store(startOf("new"))
		r.restart(t)
		r.claim("claimed")
		sizes, err := r.file.SummaryBytes()
		if err != nil {
			t.Fatal(err)
		}
		r.file.extraBytes.Store(256<<20 - sizes["blue"] + 1)
		time.Sleep(3 * time.Minute)
		r.restart(t)
		r.wantListed("new:1", "claimed:1", "s:1")
	})
}

// overfill makes the catalog one byte too large, and restarts once it has been shrunk.
func (r *rig) overfill(t *testing.T) {
	sizes, err := r.file.SummaryBytes()
	if err != nil {
		t.Fatal(err)
	}
	r.file.extraBytes.Store(256<<20 - sizes["blue"] - sizes["red"] + 1)
	time.Sleep(3 * time.Minute)
	r.restart(t)
}

// Covers R1862.
func TestCatalogDropsThePersonWithMost(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(startOf("old"))
		r.store(questionsOf("bob", 3, 60<<10)...)
		r.restart(t)
		r.overfill(t)
		r.wantListed("bob2:1", "bob1:1", "old:1")
	})
}

// Covers R1862.
func TestCatalogShrinksAlthoughTheLargestFleetIsClaimed(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(startOf("claimed"))
		r.submit(history.Record{Fleet: "red", Session: "old", Text: []byte(startOf("old"))})
		r.restart(t)
		r.claim("claimed")
		r.overfill(t)
		r.wantListed("claimed:1")
		if _, kept := r.hub.StoredFleet("red").Summaries.ExtentOf("old"); kept {
			t.Error("the catalog stays over its limit")
		}
	})
}

// Covers R3542.
func TestOtherFleetsDoNotPayForOneThatIsErasedWhileTheCatalogShrinks(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(startOf("large"))
		r.submit(history.Record{Fleet: "red", Session: "old", Text: []byte(startOf("old"))})
		r.restart(t)
		erase := func() { // as another relay on the file would, so this one learns of it later
			marker := history.Pack([]history.Record{{Kind: history.KindErase, Fleet: "blue"}})
			if _, err := r.file.Append(t.Context(), "marker", []history.Group{marker}); err != nil {
				t.Error(err)
			}
		}
		r.file.afterMeasuring.Store(&erase)
		r.file.extraBytes.Store(256 << 20)
		time.Sleep(3 * time.Minute)
		r.restart(t)
		r.wantListed()
		if _, kept := r.hub.StoredFleet("red").Summaries.ExtentOf("old"); !kept {
			t.Error("red has lost a summary, although the catalog is nearly empty")
		}
	})
}
