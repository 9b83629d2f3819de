package aepserver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R3300.
func TestRefusalsSayWhetherTheyAreTemporary(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.JoinAs("blue", aeptest.StartOf("ann", "shared"), aeptest.StartOf("ann", "twin"))
	r.JoinAs("blue", aeptest.StartOf("ann", "shared"))
	r.JoinAs("red", aeptest.StartOf("ann", "twin"), releaseOf("twin"))
	f := func(w *aeptest.Wire, text, phrase string, want bool) {
		t.Helper()
		aeptest.WantInOrder(t, w.Answers(text), phrase, fmt.Sprintf(`"temporary":%v`, want))
	}
	blue, pause := r.JoinAs("blue"), aeptest.PauseOf("x", "unclaimed")
	f(blue, "{", "bad-json", false)
	f(blue, `{"type":"a.b"}`, "invalid-event", false)
	f(blue, `{"type":"subscribe","filter":{"agent":"`+strings.Repeat("a", 70_000)+`"}}`, "limit-exceeded", false)
	f(blue, pause, "no-route", false)
	f(blue, aeptest.PauseOf("x", "shared"), "more than one connection", true)
	f(r.JoinAs("plain"), aeptest.PauseOf("x", "twin"), "more than one fleet", false)
	f(r.JoinAs("wall"), pause, "unauthorized", false)
	f(r.JoinAs("slow", pause, pause, pause), pause, "per second (events_per_second)", true)
	limited := r.JoinFromAddress("blue", 1)
	limited.Answers(pause)
	f(limited, pause, "per second (SLUICE_INGEST_RATE)", true)
}

// Covers R3301.
func TestOnlyAnEventThatIsTooLargeAloneIsRefusedForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewHistoryRig(t, history.Config{Log: rejectingLog{historytest.NewMemory(), history.ErrTooLarge}})
		w := r.JoinAs("blue")
		w.Say(aeptest.Notice(1, 0), aeptest.PingText)
		r.Settle()
		aeptest.WantInOrder(t, w.Answers(), `"limit-exceeded","cause"`, `"temporary":false`, `"pong"`)

		w.Send(noticeFrames(2, 0)) // they share a commit
		r.Settle()
		if got := w.Answers(); strings.Contains(got, `"error"`) || !strings.Contains(got, "close 1013") {
			t.Errorf("got %q, want only a close with 1013", got)
		}
	})
}
