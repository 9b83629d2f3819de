package erasing

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/fixture"
)

// eraseAt erases acme, and returns the time in the answer.
func (n *node) eraseAt() time.Time {
	n.t.Helper()
	r := n.do("plain", "DELETE /fleets?fleet=acme&force=1", "")
	fixture.WantStatusText(n.t, "erasing", r, 200, "")
	at, err := time.Parse(time.RFC3339Nano, fixture.Submatch(n.t, `"erased":"([^"]+)"`, string(r.Body)))
	fixture.NoError(n.t, err)
	return at
}

// Covers R3920.
func TestTheAnswerHasTheTimeOfTheErasure(t *testing.T) {
	t.Parallel()
	for _, settings := range [][]string{nil, {withHistory}} {
		n := newNode(t, settings...).start(program)
		before := time.Now().Truncate(time.Millisecond)
		if at := n.eraseAt(); at.Before(before) || at.After(time.Now()) {
			t.Errorf("with %v: erased at %v, and asked at %v", settings, at, before)
		}
	}
}
