package derived_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const (
	bufferAge = 10 * time.Minute
	// onePass is enough time for the upkeep to pass once.
	onePass = time.Minute
)

func withAge(t *testing.T, test func(*testing.T, *rig)) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20, MaxAge: bufferAge}, test)
}

func (r *rig) wantBuffered(session string, want bool) {
	r.t.Helper()
	if got := r.hub.StoredFleet("blue").Buffers.HasEntries(session); got != want {
		r.t.Errorf("%s has a buffer: %t, want %t", session, got, want)
	}
}

func (r *rig) wantGap(session string, afterSeq int64, want bool) {
	r.t.Helper()
	_, got, _ := r.hub.StoredFleet("blue").Buffers.Start(session, stream.Sequence{Seq: afterSeq}, r.hub.Events.Next())
	if got != want {
		r.t.Errorf("a resume of %s after %d has a gap: %t, want %t", session, afterSeq, got, want)
	}
}

// Covers R4498, R4500.
func TestBufferExpiresWithItsSummary(t *testing.T) {
	withAge(t, func(t *testing.T, r *rig) {
		r.store(startOf("dead"), startOf("claimed"), startOf("busy"))
		r.claim("claimed")
		time.Sleep(bufferAge - onePass)
		r.wantBuffered("dead", true)
		r.store(startOf("busy")) // a duplicate is a write too
		time.Sleep(4 * onePass)  // until their common source is no longer heard
		r.wantBuffered("dead", false)
		r.wantBuffered("claimed", true)
		r.wantBuffered("busy", true)
		r.wantGap("dead", 0, true)
		r.wantGap("dead", 1, false)
		if seq := r.hub.StoredFleet("blue").HighestSeq("dead"); seq != 1 {
			t.Errorf("the relay would number the session's next event after %d, want 1", seq)
		}

		r.store(aeptest.OfSession("dead", aeptest.Typed(2, "run.started", "")))
		r.wantGap("dead", 0, true)
		r.wantGap("dead", 1, false)
		if c := r.hub.Counters(); c.SessionsEvicted+c.SessionsReturned+c.EventsTrimmed != 0 {
			t.Errorf("the expiry counts as a loss: %+v", c)
		}
	})
}

// Covers R4498.
func TestBufferExpiresWithItsCatalogedSummary(t *testing.T) {
	withAge(t, func(t *testing.T, r *rig) {
		r.store(startOf("s"))
		if dropped, _ := r.hub.StoredFleet("blue").Summaries.TrimTo(0); dropped != 1 {
			t.Fatal("the summary is still in memory")
		}
		time.Sleep(bufferAge - onePass)
		r.wantBuffered("s", true)
		time.Sleep(2 * onePass)
		r.wantBuffered("s", false)
	})
}

// Covers R4499.
func TestRefilledBufferWithoutASummaryExpiresUnlessClaimed(t *testing.T) {
	withAge(t, func(t *testing.T, r *rig) {
		r.store(startOf("orphan"), startOf("claimed"))
		time.Sleep(bufferAge / 2)
		r.restart(t)
		table := r.hub.StoredFleet("blue").Summaries
		table.Delete("orphan", summary.Place{})
		table.Delete("claimed", summary.Place{})
		table.NoteCataloged()
		r.claim("claimed")
		time.Sleep(bufferAge/2 - onePass)
		r.wantBuffered("orphan", true)
		time.Sleep(2 * onePass)
		r.wantBuffered("orphan", false)
		r.wantBuffered("claimed", true)
		table.SetClaimed("claimed", false)
		time.Sleep(onePass)
		r.wantBuffered("claimed", false)
	})
}

// Covers R4501, R4502.
func TestDepartedFleetGivesItsMemoryBack(t *testing.T) {
	withAge(t, func(t *testing.T, r *rig) {
		r.store(startOf("a"), startOf("b"), startOf("c"))
		buffers, log := r.hub.StoredFleet("blue").Buffers, r.hub.Events
		time.Sleep(2*bufferAge - onePass)
		r.wantGap("a", 1, false)
		time.Sleep(3 * onePass)
		r.wantGap("a", 1, true)
		if n := buffers.Bytes() + buffers.OverheadBytes(); n != 0 {
			t.Errorf("the buffers keep %d bytes", n)
		}
		if n := log.Next() - log.Oldest(); n != 3 {
			t.Errorf("within an hour, the log holds %d entries, want 3", n)
		}
		time.Sleep(45 * time.Minute)
		if n := log.Next() - log.Oldest(); n != 1 {
			t.Errorf("after an hour, the log holds %d entries, want 1", n)
		}
	})
}

// Covers R1610.
func TestClaimOnAnotherNodePreventsAnExpiry(t *testing.T) {
	f := func(name string, failure error, postponed time.Duration) {
		t.Run(name, func(t *testing.T) {
			withAge(t, func(t *testing.T, r *rig) {
				var hasAsked, isAway atomic.Bool
				r.hub.AskClaims.Store(new(hub.ClaimAsker(func(map[string][]string) (func(*hub.Fleet, string) bool, error) {
					hasAsked.Store(true)
					return func(_ *hub.Fleet, session string) bool { return session != "dead" && !isAway.Load() }, failure
				})))
				r.store(startOf("dead"), startOf("claimed"), startOf("ended"), aeptest.OfSession("ended", aeptest.Typed(2, "session.ended", "")))
				time.Sleep(bufferAge - onePass)
				if hasAsked.Load() {
					t.Error("the node has asked before anything was due")
				}
				time.Sleep(2 * onePass)
				r.wantBuffered("ended", false)
				r.wantBuffered("dead", postponed > 0)
				time.Sleep(postponed + onePass)
				r.wantBuffered("dead", false)
				isAway.Store(true)
				time.Sleep(40 * time.Second) // the agent may be moving to another node
				r.wantBuffered("claimed", true)
				time.Sleep(2 * onePass)
				r.wantBuffered("claimed", false)
			})
		})
	}
	f("all nodes answer", nil, 0)
	f("one is silent", errors.New("no answer"), 10*time.Minute)
}
