//go:build linux

package adapter

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4254.
func TestOnlyTheFirstQuestionWaitsForTheRelaysSettings(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	gate := relaytest.StartGate(t, r.cfg.URL, 1)
	r.cfg.URL = gate.URL
	r.start()
	probes := func() int { return strings.Count(gate.Requests(), "/connections") }
	before := probes()
	for _, command := range []string{"make", "make test"} {
		r.askAbout(t.Context(), command)
	}
	if got := probes() - before; got != 1 {
		t.Errorf("%d requests for the settings, want 1", got)
	}
}

// Covers R4254.
func TestEachConnectionDecidesWhetherTheRelayIsAsked(t *testing.T) {
	w := &worker{server: new(server)}
	w.onRights([]string{"publish"})
	if !w.takesCommands.Load().Load() {
		t.Error("a relay with a grant is asked")
	}
	w.onRights(nil)
	if w.takesCommands.Load().Load() {
		t.Error("a new connection without a grant keeps the last one's result")
	}
}
