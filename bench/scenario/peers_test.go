package scenario

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/report"
)

func TestMissingPeersAreSkippedWithAMessage(t *testing.T) {
	var out strings.Builder
	o := Options{Peers: t.TempDir(), Targets: []string{"bun", "centrifugo", "nats"}}
	if err := QuickPeerComparison.WithRounds(2).Run(t.Context(), o, &out); err != nil {
		t.Fatal(err)
	}
	if strings.Count(out.String(), "is not installed") != len(peers) {
		t.Errorf("want one note for each peer:\n%s", &out)
	}
}

func TestLostEventsYieldNoPeerFigures(t *testing.T) {
	for target, want := range map[string]error{"bun": nil, sluice: ErrFailed} {
		var out strings.Builder
		lossy := report.Result{Scenario: peerSaturating, Target: target, Deliveries: 9, Lost: 1}
		err := QuickPeerComparison.write(&out, []string{target}, []report.Result{lossy})
		if !errors.Is(err, want) || strings.Count(out.String(), "not measured") != len(peerFigures) {
			t.Errorf("%s: error %v, want %v and no figures:\n%s", target, err, want, &out)
		}
	}
}
