package listing_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const typePiece = "x.sluice.message.delta"

// publishText publishes n events with a text, in a request each, and lets a tick pass.
func publishText(r *aeptest.Rig, session, typ string, n uint64) {
	for seq := range n {
		r.StartPost("blue", relaytest.Event{
			Session: session, Seq: seq, Type: typ, Run: "r", Subject: "m", Severity: "debug", Capture: "full", Data: `{"text":"private"}`,
		}.JSON()).WantSoon(" 202 ")
	}
	r.Settle()
}

// Covers R3420.
func TestPiecesObeyTheCaptureLevel(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		publishText(r, "a", typePiece, 2)
		for _, path := range []string{"/sessions?limit=1", "/sessions/events?session=a", "/stream?from=" + url.QueryEscape(`[{"session":"a"}]`)} {
			for _, level := range []string{"none", "metadata", "redacted", "full"} {
				w := r.Dial()
				w.Send("GET " + path + "&access_token=t-blue&capture=" + level + " HTTP/1.1\r\nHost: x\r\n\r\n")
				r.Settle()
				got := string(w.Received())
				if !strings.Contains(got, typePiece) || strings.Contains(got, "private") != (level == "full") {
					t.Errorf("%s at %s: %s", path, level, got)
				}
			}
		}
	})
}

// Covers R3420.
func TestPiecesCostAWatchNoMoreThanRoutineEvents(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		viewer := watchStream(r, "blue", "")
		rows := func() int { return strings.Count(string(viewer.Received()), `"type":"row"`) }
		publishText(r, "a", "progress.status", 50)
		routine := rows()
		publishText(r, "b", typePiece, 50)
		pieces := rows() - routine
		t.Logf("%d rows for pieces, %d for routine events", pieces, routine)
		if pieces == 0 || pieces > routine {
			t.Error("want a row for the pieces, and no more than for the others")
		}
		if got := string(viewer.Received()); strings.Contains(got, "private") {
			t.Errorf("a row has the text: %s", got)
		}
	})
}
