package scenario

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// runCost runs a benchmark on this test binary, and checks how many samples have each measure.
func runCost(t *testing.T, b runner.Benchmark, err error, want map[results.Measure]int) *results.Benchmark {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, runner.Options{Options: server.Options{Relay: os.Args[0], Env: []string{testrelay.Environ()}}})
	if err != nil {
		t.Fatal(err)
	}
	got := map[results.Measure]int{}
	for _, s := range run.Benchmarks[0].Samples {
		for _, v := range s.Values {
			got[v.Measure]++
		}
	}
	for m, n := range want {
		if got[m] != n || !strings.Contains(run.Markdown(), m.Name) {
			t.Errorf("%d samples have %q, want %d in the report:\n%s", got[m], m.Name, n, run.Markdown())
		}
	}
	return run.Benchmarks[0]
}

func TestCompressionSavesBytesOnEachTransportAndBurst(t *testing.T) {
	b, err := QuickCompression.Benchmark()
	got := runCost(t, b, err, map[results.Measure]int{results.CPUPerDelivery: 12, idleHeapPerConnection: 6})
	for _, l := range b.Loads {
		on := got.Series(results.Key{Load: l.Name, Server: "on"}, bytesPerDelivery).Median()
		off := got.Series(results.Key{Load: l.Name, Server: "off"}, bytesPerDelivery).Median()
		if on <= 0 || on >= off {
			t.Errorf("%s: %v bytes with compression, and %v without", l.Name, on, off)
		}
	}
}

func TestCompressionRefusesAGroupOfOne(t *testing.T) {
	if _, err := (Compression{Groups: []int{1}}).Benchmark(); !errors.Is(err, runner.ErrOptions) {
		t.Errorf("got %v", err)
	}
}

func TestCursorCostReportsEachTransportAndBurst(t *testing.T) {
	runCost(t, QuickCursorCost.Benchmark(), nil, map[results.Measure]int{results.CPUPerDelivery: 24, bytesPerDelivery: 24})
}

func TestTokenHerdReportsBothKindsOfToken(t *testing.T) {
	b, err := QuickTokenHerd.Benchmark()
	runCost(t, b, err, map[results.Measure]int{results.P99: 2, herdConnectedAfter: 2, herdRelayCPU: 2})
}

func TestHistoryCostReportsIngestAndReadsAndReusesItsLog(t *testing.T) {
	h := QuickHistoryCost
	h.Log.Base, h.Log.Dir = os.Args[0], t.TempDir()
	b, err := h.Benchmark()
	runCost(t, b, err, map[results.Measure]int{
		results.CPUPerEvent: 8, results.EventsPerSecond: 8, restartload.ReadyCPU: 2, heapShareOfLog: 2,
		indexShareOfLog: 1, results.Slowest: 1, results.P99: 2, results.Cores: 2,
	})
	h.OnlyLog = true
	b, err = h.Benchmark()
	if err != nil || !b.Loads[0].Skip("sluice", 1) {
		t.Fatalf("the log would be filled again: %v", err)
	}
	runCost(t, b, nil, map[results.Measure]int{results.CPUPerEvent: 2, restartload.ReadyCPU: 2})
}

func TestHistoryCostReportsClusterFanOutAndRemovesItsLog(t *testing.T) {
	h := QuickHistoryCost
	h.NATS = natstest.Program(t)
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	b, err := h.Benchmark()
	runCost(t, b, err, map[results.Measure]int{results.CPUPerDelivery: 4})
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
