package otlpload

import (
	"os"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

func TestEachLoadIsMeasured(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	o := server.Options{Relay: self, Env: []string{testrelay.Environ()}}
	run, err := runner.Run(t.Context(), Quick.Benchmark(), runner.Options{Options: o})
	if err != nil {
		t.Fatal(err)
	}
	figure := func(load string, m results.Measure) float64 {
		return run.Benchmarks[0].Series(results.Key{Load: load, Server: "sluice"}, m).Median()
	}
	for _, m := range mixes {
		exported := min(figure(m.name, recordRate), figure(m.name, recordCPU), figure(m.name, recordBytes)) > 0
		if exported != (m.every > 0) || figure(m.name, results.P99) <= 0 {
			t.Errorf("%s lacks a figure in\n%s", m.name, run.Markdown())
		}
	}
}
