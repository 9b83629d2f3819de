package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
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

// Covers R276 and R1609.
func TestAResumeMissesNothingUntoldWhenTooManySessionsTakeTurns(t *testing.T) {
	const sessions, rounds = 120, 4
	env := historyEnv(t)
	env["AEP_MAX_SESSIONS"] = "80"
	f := fixture.Start(t, env)
	for seq := range uint64(rounds) {
		var events []string
		for i := range sessions {
			if i%10 == 0 { // it is never the least recently written
				events = append(events, relaytest.Event{Session: "anchor", Seq: seq*sessions/10 + uint64(i/10)}.JSON())
			}
			events = append(events, relaytest.Event{Session: fmt.Sprint("s", i), Seq: seq}.JSON())
		}
		f.Post(t, events...)
	}
	fixture.NoError(t, f.Shutdown())

	f = fixture.Start(t, env)
	s := f.Stream(t, "", relaytest.StreamOptions{LastEventID: "anchor:0:0"})
	told := map[string]bool{} // the sessions with a marker or their first event
	f.Post(t, relaytest.Event{Session: "anchor", Seq: rounds * sessions / 10}.JSON())
	for b := s.Block(); b.ID != fmt.Sprint("anchor:0:", rounds*sessions/10); b = s.Block() {
		if name, isFirst := strings.CutSuffix(b.ID, ":0:0"); isFirst {
			told[name] = true
		} else if rest, isMarker := strings.CutPrefix(b.Raw, ": replay-exhausted "); isMarker {
			told[strings.Fields(rest)[0]] = true
		}
	}
	for i := range sessions {
		if name := fmt.Sprint("s", i); !told[name] {
			t.Errorf("the beginning of %s is missing without a marker", name)
		}
	}
}
