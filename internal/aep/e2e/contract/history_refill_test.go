package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/fixture"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// Covers R276 and R1609.
func TestAResumeIsToldWhatARefillLeftOut(t *testing.T) {
	env := historyEnv(t)
	env["AEP_BUFFER"] = "8"
	f := fixture.Start(t, env)
	f.Post(t, relaytest.Event{Session: "early"}.JSON())
	for seq := range uint64(30) {
		f.Post(t, relaytest.Event{Session: "busy", Seq: seq}.JSON())
	}
	fixture.NoError(t, f.Shutdown())

	s := fixture.Start(t, env).Stream(t, "", relaytest.StreamOptions{LastEventID: "early:0:0"})
	if got := s.Block().Raw; !strings.HasPrefix(got, ": replay-exhausted busy 0:22") {
		t.Errorf("the resume begins with %q", got)
	}
}
