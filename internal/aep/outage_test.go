package aep

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Covers R1630.
func TestProbeCountsTicksUntilABarrierPasses(t *testing.T) {
	var c outageClock
	var pending []func(error)
	tick := func(wantTicks int64, wantBarriers int) {
		t.Helper()
		c.probe(func(done func(error)) error {
			pending = append(pending, done)
			return nil
		})
		if got := c.unproven.Load(); got != wantTicks || len(pending) != wantBarriers {
			t.Fatalf("%d ticks and %d barriers, want %d and %d", got, len(pending), wantTicks, wantBarriers)
		}
	}
	tick(1, 1)
	tick(2, 1)
	pending[0](history.ErrTimeout)
	c.probe(func(func(error)) error { return history.ErrFull })
	tick(4, 2)
	pending[1](nil)
	tick(1, 3)
}
