package derived_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func wantTotalTokens(r *aeptest.FileRig, want int) {
	r.T.Helper()
	if got := r.Page("/usage?since=1999-01-01&until=2999-01-01").Total.Input; got != want {
		r.T.Errorf("%d tokens in all, want %d", got, want)
	}
}

// Covers R2302.
func TestANewOTelSessionFindsAResumedSessionWhoseFirstPartIsGone(t *testing.T) {
	for _, wait := range []time.Duration{0, 11 * time.Minute} { // before and after a save
		aeptest.WithFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *aeptest.FileRig) {
			r.Append(aeptest.OfSession("s.2", aeptest.UsageEvent(0, aep.TypeUsage, "", 10, "1")))
			time.Sleep(wait)
			evictSummaries(r, "blue", []string{"s.2"}, 1)
			r.Append(aeptest.OfSession("s.otel", aeptest.UsageEvent(1, aep.TypeUsage, "", 10, "1")))
			wantTotalTokens(r, 10)
		})
	}
}

// The relay that is behind never reads the first session of the adapter. Covers R1608 and R2302.
func TestAnOTelSessionsTotalsMoveOnceAfterAnotherRelayHasErasedItsOtherHalf(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.OfSession("s.otel", aeptest.UsageEvent(0, aep.TypeUsage, "", 10, "1")))
		behind := aeptest.FileRig{FileConfig: r.FileConfig}
		behind.Start(t)
		evictSummaries(&behind, "blue", []string{"s.otel"}, 1)
		r.Append(aeptest.StartOf("adapter", "s"))
		r.Submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"})
		time.Sleep(15 * time.Second)
		behind.Append(aeptest.StartOf("adapter", "s.2"))
		var answer struct {
			Rows []struct {
				Agent string
				Input int `json:"input_tokens"`
			}
		}
		decodeQuery(&behind, "blue", "/usage?since=1999-01-01&until=2999-01-01&by=agent", &answer)
		if got := fmt.Sprint(answer.Rows); got != "[{adapter 10}]" {
			t.Errorf("the totals are %s", got)
		}
	})
}

// The adapter returns after an outage, and sends what its OpenTelemetry session has reported. Covers R2302.
func TestAnOTelSessionCountsOnceAfterAClaimHasLoadedItsOtherHalf(t *testing.T) {
	t.Parallel()
	aeptest.WithFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.Typed(0, "session.started", ""))
		r.Append(aeptest.OfSession("s.otel", aeptest.UsageEvent(0, aep.TypeUsage, "", 10, "1")))
		r.FillSummaries(200)
		r.SocketWith("t-blue", aeptest.HelloClaiming("a", "s"))
		time.Sleep(time.Second)
		r.Append(aeptest.UsageEvent(1, aep.TypeUsage, "", 10, "1"))
		wantTotalTokens(r, 10)
	})
}

// Covers R2333.
func TestARetriedSpanCountsOnceAfterARestart(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.Export("blue", relaytest.ChatSpan("talk", 3))
		r.Export("blue", aeptest.UnnamedChild)
		wantTotalTokens(r, 2)
		r.Restart(t)
		r.Export("blue", aeptest.UnnamedChild)
		wantTotalTokens(r, 2)
		r.WantListed("talk.otel:2")
	})
}

// The second relay looks at the file every 10 s, and is overtaken each time. Covers R2605.
func TestARelayThatIsOvertakenLoadsWhatAnotherHasSaved(t *testing.T) {
	t.Parallel()
	aeptest.WithFile(t, historystore.Config{MaxBytes: 1 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		behind := aeptest.FileRig{FileConfig: r.FileConfig}
		behind.Start(t)
		for round, resets := range []int64{1, 2, 3, 3} {
			r.Append(aeptest.UsageEvent(round, aep.TypeUsage, "", 10, "1"))
			r.FillSummaries(30)
			time.Sleep(11 * time.Second)
			if got := behind.Journal.Stats().Resets; got != resets {
				t.Fatalf("%d resets in round %d, want %d", got, round, resets)
			}
		}
		wantTotalTokens(&behind, 30) // the last round's are a loss, as R1815 says
	})
}
