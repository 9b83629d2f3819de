package entry

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R1002.
func TestQuestionsAndAcknowledgementsRankAboveErrors(t *testing.T) {
	for typ, want := range map[string]bool{"attention.requested": true, "control.accepted": true, "control.rejected": true, "tool.failed": false} {
		text := relaytest.Event{ID: "e", Type: typ, Severity: "error", Session: "s", Cause: "c"}.JSON()
		ev, err := ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		e := FleetKey{}.Entry(ev)
		if !e.Urgent || e.Awaited != want {
			t.Errorf("%s: urgent %v, awaited %v", typ, e.Urgent, e.Awaited)
		}
	}
}
