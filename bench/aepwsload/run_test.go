package aepwsload

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// measure runs a benchmark with this test binary as the relay.
func measure(t *testing.T, b runner.Benchmark, env ...string) (*results.Run, error) {
	return runner.Run(t.Context(), b, runner.Options{Options: server.Options{Relay: os.Args[0], Env: append(env, testrelay.Environ())}})
}

// small is a run whose figures do not count. Its times are such that something
// happens in them on a slow machine, too.
var small = Options{
	Rounds: 2, Fans: []Fan{{100, 2, 5, 2, 2, 2}},
	Flood:  Flood{3, 8, 500 * time.Millisecond},
	Beats:  Beats{20, 2 * time.Second, 2},
	Replay: Replay{500, 3, 100, 100 * time.Millisecond},
}

// TestRun: each load does against a relay what it says, and has its figures.
// What the subscribers get is checked by the loads themselves (AEPWSLOAD-1 to
// AEPWSLOAD-3; hard case 31 of the contract).
func TestRun(t *testing.T) {
	run, err := measure(t, Benchmark(small))
	if err != nil {
		t.Fatal(err)
	}
	page, samples := run.Markdown(), run.Benchmarks[0].Samples
	if want := small.Rounds*(10+3+5) + 2; len(samples) != want {
		t.Errorf("%d samples, want %d", len(samples), want)
	}
	for _, s := range samples {
		// The cost of a heartbeat is a difference, which noise can make negative.
		missing := slices.ContainsFunc(s.Values, func(v results.Value) bool { return v.Value <= 0 && v.Measure != cpuPerBeat })
		if missing || len(s.Values) == 0 || !strings.Contains(page, "| "+s.Load+" |") {
			t.Errorf("%+v lacks a figure, or a row in\n%s", s, page)
		}
	}
}

// TestRunFails: a relay that refuses, or whose log keeps too little, is an error,
// not a figure.
func TestRunFails(t *testing.T) {
	for want, c := range map[string]struct {
		env  string
		load runner.Load
	}{
		"503":             {"AEPWS_MAX_CONNECTIONS=1", small.Fans[0].load()},
		"unauthorized":    {"AEPWS_TOKEN=secret", small.Flood.relayLoad()},
		"is not complete": {"AEPWS_RETENTION_EVENTS=100", small.Replay.load()},
		"404":             {"SLUICE_SURFACES=aep", small.Beats.load()},
	} {
		c.load.Servers = c.load.Servers[:1]
		_, err := measure(t, runner.Benchmark{Loads: []runner.Load{c.load}}, c.env)
		if !errors.Is(err, runner.ErrFailed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", c.env, err, want)
		}
	}
}
