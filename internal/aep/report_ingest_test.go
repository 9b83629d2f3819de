package aep

import (
	"maps"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// Covers R1806. The operator's page finds these series by their IDs.
func TestTheLastHourHasTheWaitAndTheBottleneck(t *testing.T) {
	f := func(bottleneck store.Bottleneck, cpu, nats float64) {
		t.Helper()
		s := report.NewSampler(nil)
		sampleIngest(s, store.IngestState{CommitWait: 250 * time.Millisecond, Window: 900, Bottleneck: bottleneck}, report.NATS)
		got := map[string]float64{}
		for _, p := range s.Points {
			got[p.ID] = p.Value
		}
		want := map[string]float64{"commit_wait.nats": 0.25, "admission.window": 900, "bottleneck.cpu": cpu, "bottleneck.nats": nats}
		if !maps.Equal(got, want) {
			t.Errorf("bottleneck %d: got %v, want %v", bottleneck, got, want)
		}
	}
	f(store.NoBottleneck, 0, 0)
	f(store.CPUBottleneck, 1, 0)
	f(store.LogBottleneck, 0, 1)
}
