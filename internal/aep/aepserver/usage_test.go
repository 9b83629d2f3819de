package aepserver

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func (r *fileRig) wantTokens(want int) {
	r.t.Helper()
	if got := r.page("/usage?since=1999-01-01&until=2999-01-01").Total.Input; got != want {
		r.t.Errorf("%d tokens in all, want %d", got, want)
	}
}

// Covers R2302.
func TestANewTwinFindsAResumedSessionWhoseFirstPartIsGone(t *testing.T) {
	for _, wait := range []time.Duration{0, 11 * time.Minute} { // before and after a save
		withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *fileRig) {
			r.store(ofSession("s.2", usageEvent(0, aep.TypeUsage, "", 10, "1")))
			time.Sleep(wait)
			r.evictSummaries("blue", []string{"s.2"}, 1)
			r.store(ofSession("s.otel", usageEvent(1, aep.TypeUsage, "", 10, "1")))
			r.wantTokens(10)
		})
	}
}

// The relay that is behind never reads the first session of the adapter. Covers R1608 and R2302.
func TestATwinsTotalsMoveOnceAfterAnotherRelayHasErasedItsOtherHalf(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *fileRig) {
		r.store(ofSession("s.otel", usageEvent(0, aep.TypeUsage, "", 10, "1")))
		behind := fileRig{cfg: r.cfg}
		behind.start(t)
		behind.evictSummaries("blue", []string{"s.otel"}, 1)
		r.store(startOf("adapter", "s"))
		r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"})
		time.Sleep(15 * time.Second)
		behind.store(startOf("adapter", "s.2"))
		var answer struct {
			Rows []struct {
				Agent string
				Input int `json:"input_tokens"`
			}
		}
		behind.query("blue", "/usage?since=1999-01-01&until=2999-01-01&by=agent", &answer)
		if got := fmt.Sprint(answer.Rows); got != "[{adapter 10}]" {
			t.Errorf("the totals are %s", got)
		}
	})
}

// The adapter returns after an outage, and sends what its twin has reported. Covers R2302.
func TestATwinCountsOnceAfterAClaimHasRecalledItsOtherHalf(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *fileRig) {
		r.store(typed(0, "session.started", ""))
		r.store(ofSession("s.otel", usageEvent(0, aep.TypeUsage, "", 10, "1")))
		r.crowd(200)
		r.socketWith("t-blue", helloClaiming("a", "s"))
		time.Sleep(time.Second)
		r.store(usageEvent(1, aep.TypeUsage, "", 10, "1"))
		r.wantTokens(10)
	})
}

// Covers R2333.
func TestARetriedSpanCountsOnceAfterARestart(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *fileRig) {
		r.export("blue", relaytest.ChatSpan("talk", 3))
		r.export("blue", unnamedChild)
		r.wantTokens(2)
		r.restart(t)
		r.export("blue", unnamedChild)
		r.wantTokens(2)
		r.wantListed("talk.otel:2")
	})
}

// The second relay looks at the file every 10 s, and is overtaken each time. Covers R2605.
func TestARelayThatIsOvertakenLoadsWhatAnotherHasSaved(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 1 << 20}, func(t *testing.T, r *fileRig) {
		behind := fileRig{cfg: r.cfg}
		behind.start(t)
		for round, resets := range []int64{1, 2, 3, 3} {
			r.store(usageEvent(round, aep.TypeUsage, "", 10, "1"))
			r.crowd(30)
			time.Sleep(11 * time.Second)
			if got := behind.journal.Stats().Resets; got != resets {
				t.Fatalf("%d resets in round %d, want %d", got, round, resets)
			}
		}
		behind.wantTokens(30) // the last round's are a loss, as R1815 says
	})
}
