package scenario

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMissingPeersAreSkippedWithAMessage(t *testing.T) {
	b, err := QuickPeerComparison.Benchmark(Selection{Targets: []string{"bun", "centrifugo", "nats"}, Only: []string{"1k-at-50"}})
	if err != nil {
		t.Fatal(err)
	}
	o := runner.Options{Rounds: 2}
	o.Peers = t.TempDir()
	wantRows(t, b, o, `## Notes\n\n(.* round 1: .* is not installed\n){3}$`)
}

func TestPeerComparisonMeasuresEveryLoad(t *testing.T) {
	c := QuickPeerComparison
	c.Base = asServer(t, testrelay.Environ()).Relay
	b, err := c.Benchmark(Selection{Targets: []string{"base-1"}})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, b, runner.Options{}, fmt.Sprintf(`(?s)(\| \d+k-[\w-]+ \| -?\d.*){%d}`, len(c.scenarios())))
}

func TestPeerComparisonRefusesUnknownNames(t *testing.T) {
	for _, s := range []Selection{{Targets: []string{"bun", "base"}}, {Only: []string{"1k"}}} {
		if _, err := QuickPeerComparison.Benchmark(s); !errors.Is(err, runner.ErrOptions) {
			t.Errorf("%+v: %v", s, err)
		}
	}
}

func TestVariantsOfTheRelay(t *testing.T) {
	var got string
	for _, spec := range (PeerComparison{Base: "old"}).servers()[:4] {
		got += fmt.Sprint(spec.Name, spec.Pinned, " ")
	}
	if got != "sluice[] sluice-1[SLUICE_LOOPS=1] base[] base-1[SLUICE_LOOPS=1] " {
		t.Error(got)
	}
}

func TestOverloadIsToldFromLoss(t *testing.T) {
	paced := Load{Events: 3000, Rate: 1000, MaxBehind: maxBehind}
	f := func(res *Result, impatient bool, err, want error) {
		t.Helper()
		if got := paced.judge(res, impatient, err); !errors.Is(got, want) {
			t.Errorf("%+v, %v: %v, want %v", res, err, got, want)
		}
	}
	f(nil, true, load.ErrTimeout, runner.ErrOverloaded)
	f(nil, false, load.ErrTimeout, load.ErrTimeout)
	f(&Result{Wall: 3*time.Second + maxBehind + time.Millisecond}, false, nil, runner.ErrOverloaded)
	f(&Result{Wall: time.Minute, Repeated: 1}, false, nil, nil) // Result.check reports it
	f(&Result{Wall: 4 * time.Second}, true, nil, nil)
}
