package aepserver_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// slowedAfter sends events and a ping, and returns the pong's member slowed.
func slowedAfter(r *aeptest.Rig, w *aeptest.Wire, events []string) string {
	r.T.Helper()
	w.Say(append(events, `{"type":"ping"}`)...)
	r.Pass(5 * time.Second)
	frames := w.Frames()
	for _, frame := range frames {
		var pong struct{ Type, Slowed string }
		if json.Unmarshal([]byte(frame), &pong) == nil && pong.Type == "pong" {
			return pong.Slowed
		}
	}
	r.T.Fatalf("no pong in %q", frames)
	return ""
}

// Covers R4030.
func TestAPongNamesTheRateThatAnEventHasWaitedFor(t *testing.T) {
	for extension, isTold := range map[string]bool{
		`"senders":true`:       true,
		`"cursor":true`:        true,
		`"heartbeat_ms":25000`: true,
		`"sessions":["s"]`:     false,
		``:                     false,
	} {
		t.Run(extension, func(t *testing.T) {
			withEachRate(t, func(t *testing.T, r *aeptest.Rig) {
				w := r.DialFromAddress()
				w.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-blue", relaytest.WSOptions{}))
				w.Text()
				w.Answers(`{"type":"hello","versions":["0.1"],"capabilities":{"experimental":{` + extension + `}}}`)
				if got := slowedAfter(r, w, notices(100, 1)); got != "" {
					t.Errorf("within the rate: %q", got)
				}
				got := slowedAfter(r, w, notices(101, 40))
				if strings.Contains(got, "per second") != isTold || (got != "") != isTold {
					t.Errorf("beyond the rate: %q", got)
				}
				if got := slowedAfter(r, w, notices(141, 1)); got != "" {
					t.Errorf("within the rate again: %q", got)
				}
			})
		})
	}
}
