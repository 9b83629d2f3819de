package chatload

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
	for _, l := range loads {
		for _, m := range []results.Measure{firstP50, firstP99, endP99, pieces, tokenCPU, results.Cores, storedBytes, compressedBytes, timeToFill} {
			if figure(l.name, m) <= 0 {
				t.Errorf("%s has no %s", l.name, m.Name)
			}
		}
	}
	if got := figure("not joined", pieces); got != float64(Quick.Tokens) {
		t.Errorf("%v pieces for %d tokens", got, Quick.Tokens)
	}
}
