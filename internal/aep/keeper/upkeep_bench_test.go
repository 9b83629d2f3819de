package keeper_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// BenchmarkSweep reports how long a loop waits for the keeper's lock during a sweep (CORE-4).
func BenchmarkSweep(b *testing.B) {
	r := aeptest.NewRig(b, 64<<20)
	r.Hub.Summaries.SetHistoryBytes(64 << 30) // so that no summary is evicted
	f := r.Hub.StoredFleet("blue")
	for _, session := range r.Keeper.AddLive(f, 100_000) {
		r.Store.Ingest(f, f.Key.Entry(aeptest.Parsed(b, aeptest.StartOf("a", session))))
		r.Run()
	}
	var waited time.Duration
	for b.Loop() {
		swept := make(chan struct{})
		go func() {
			r.Keeper.Sweep()
			close(swept)
		}()
		var longest time.Duration
		for isSweeping := true; isSweeping; {
			began := time.Now()
			r.Keeper.Stats()
			longest = max(longest, time.Since(began))
			select {
			case <-swept:
				isSweeping = false
			case <-time.After(100 * time.Microsecond):
			}
		}
		waited += longest
	}
	b.ReportMetric(float64(waited.Microseconds())/float64(b.N), "µs/longest-wait")
}
