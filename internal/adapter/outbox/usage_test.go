package outbox

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

func TestUsageDoesNotReopenASession(t *testing.T) {
	r := newRig(t)
	r.add(Event{Type: sessionEnded, Session: "ended"})
	r.add(Event{Type: aep.TypeUsage, Session: "ended"})
	r.add(Event{Type: aep.TypeUsage, Session: "open"})
	before := r.Status().Sessions
	r.reopen()
	if after := r.Status().Sessions; before != 1 || after != 1 {
		t.Errorf("%d sessions are open, and %d after a restart; want 1", before, after)
	}
}
