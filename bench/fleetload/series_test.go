package fleetload

import (
	"context"
	"io"
	"testing"
	"time"
)

func TestSeriesCountsWhatFailsOrNeverEnds(t *testing.T) {
	s := newSeries(1, 3*time.Second)
	s.end(0, nil)
	s.end(0, io.EOF) // only the first end counts
	s.end(1, io.EOF)
	s.end(3, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := s.sample(ctx, time.Now().Add(-time.Hour)); got.Count != 3 || got.Failed != 2 || got.P50 < time.Minute {
		t.Errorf("%+v", got)
	}
}
