package relay_test

import (
	"context"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestSnapshot: the snapshot of all loops has each consumer once, in the
// buckets that the admin page documents.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_LOOPS": "2"})
	const count = 3
	for range count {
		f.Stream(t, "", relaytest.StreamOptions{})
	}
	s, err := f.Server.Monitor().Snapshot(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	total := func(h admin.Histogram) (n uint64) {
		for _, c := range h.Counts {
			n += c
		}
		return n
	}
	streams := int(s.Metrics().Find("sluice_streams").Value)
	if total(s.Unsent) != count || total(s.Lag) != count || len(s.Slowest) != count || streams != count || len(s.Loops) != 2 {
		t.Errorf("%d unsent, %d lag, %d told, %d streams, %d loops; want %d consumers on 2 loops",
			total(s.Unsent), total(s.Lag), len(s.Slowest), streams, len(s.Loops), count)
	}
	if !slices.Equal(s.Unsent.Bounds, admin.UnsentBounds) || !slices.Equal(s.Lag.Bounds, admin.LagBounds) {
		t.Errorf("bounds %v and %v", s.Unsent.Bounds, s.Lag.Bounds)
	}
}
