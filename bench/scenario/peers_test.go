package scenario

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMissingPeersAreSkippedWithAMessage(t *testing.T) {
	var out strings.Builder
	o := Options{Peers: t.TempDir(), Targets: []string{"bun", "centrifugo", "nats"}, Only: []string{"1k-at-50"}}
	if err := QuickPeerComparison.WithRounds(2).Run(t.Context(), o, &out); err != nil {
		t.Fatal(err)
	}
	if strings.Count(out.String(), "is not installed") != len(o.Targets) {
		t.Errorf("want one note for each peer:\n%s", &out)
	}
}

func TestPeerComparisonMeasuresEveryLoad(t *testing.T) {
	var out strings.Builder
	c := QuickPeerComparison
	c.Base = testOptions(t, testrelay.Environ()).Relay
	if err := c.Run(t.Context(), Options{Targets: []string{"base-1"}}, &out); err != nil {
		t.Fatal(err)
	}
	if rows := regexp.MustCompile(`\| base-1 \| -?\d`).FindAllString(out.String(), -1); len(rows) != len(c.scenarios()) {
		t.Errorf("want figures for each load:\n%s", &out)
	}
}

func TestPeerComparisonRefusesUnknownNames(t *testing.T) {
	for _, o := range []Options{{Targets: []string{"bun", "base"}}, {Only: []string{"1k"}}} {
		if err := QuickPeerComparison.Run(t.Context(), o, nil); !errors.Is(err, ErrNothing) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestVariantsOfTheRelay(t *testing.T) {
	c := PeerComparison{Base: "old"}
	for target, want := range map[string]string{
		"sluice": "new []", "sluice-1": "new [SLUICE_LOOPS=1]", "base": "old []", "base-1": "old [SLUICE_LOOPS=1]",
	} {
		r := c.stepRunner(Options{Relay: "new"}, step{target: target})
		if got := fmt.Sprint(r.o.Relay, " ", r.step.s.Env); got != want || r.step.target != sluice {
			t.Errorf("%s: %s as %s, want %s", target, got, r.step.target, want)
		}
	}
}

func TestOverloadIsToldFromLoss(t *testing.T) {
	c := StandardPeerComparison
	suite := c.scenarios()
	paced := suite[slices.IndexFunc(suite, func(s Scenario) bool { return s.Name == "1k-at-1000" })]
	f := func(target string, res report.Result, err error, want string) {
		t.Helper()
		r := c.stepRunner(Options{}, step{s: paced, target: target})
		r.events, r.results = 1, []report.Result{res}
		if got := fmt.Sprint(r.judge(err)); got != want {
			t.Errorf("%s, %+v, %v: %s, want %s", target, res, err, got, want)
		}
	}
	f("nats", report.Result{}, load.ErrTimeout, "overloaded")
	f(sluice, report.Result{}, load.ErrTimeout, load.ErrTimeout.Error())
	f(sluice, report.Result{Wall: c.Length + maxBehind + time.Millisecond}, nil, "overloaded")
	f(sluice, report.Result{Wall: time.Minute, Repeated: 1}, nil, "1 wrong deliveries")
	f("bun", report.Result{Wall: c.Length, Lost: 2}, nil, "2 wrong deliveries")
	f("bun", report.Result{Wall: c.Length + time.Second}, nil, "<nil>")
}
