package entry_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R1002.
func TestQuestionsAndAcknowledgementsRankAboveErrors(t *testing.T) {
	for typ, want := range map[string]bool{"attention.requested": true, "control.accepted": true, "control.rejected": true, "tool.failed": false} {
		e := entry.FleetKey{}.Entry(aeptest.Parsed(t, relaytest.Event{ID: "e", Type: typ, Severity: "error", Session: "s", Cause: "c"}.JSON()))
		if !e.Urgent || e.Awaited != want {
			t.Errorf("%s: urgent %v, awaited %v", typ, e.Urgent, e.Awaited)
		}
	}
}
