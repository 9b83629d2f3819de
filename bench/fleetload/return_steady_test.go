package fleetload

import (
	"context"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

func TestASteadyLoadOutlastsItsPauseAndItsLimit(t *testing.T) {
	for rate, want := range map[float64]time.Duration{3500: 10 * time.Second, 17_500: 2 * time.Second} {
		o := StandardReturn
		o.SteadyFlood.Rate = rate
		if b := o.steadyBacklog(); b.Pause != want || b.Length <= o.Steady+b.Pause+b.Limit {
			t.Errorf("%+v", b)
		}
	}
}

// holding is a server that holds the first batch back.
type holding struct {
	resumer
	wait time.Duration // owned by the publisher
}

func (h *holding) publish(ctx context.Context, at *server.Server, batch []publication) error {
	pause(ctx, h.wait)
	h.wait = 0
	return h.resumer.publish(ctx, at, batch)
}

func TestASteadyLoadReportsHowLateItsPublisherRan(t *testing.T) {
	t.Parallel()
	const held = 1500 * time.Millisecond // more than a full batch falls due
	run, err := playBacklog(t, caseSteady, "sluice", QuickReturn.steadyBacklog(), &holding{new(cursorRelay), held})
	if err != nil {
		t.Fatal(err)
	}
	late := run.Benchmarks[0].Series(results.Key{Load: caseSteady, Server: "sluice"}, publisherLate).Median()
	if !(late >= float64(held)) {
		t.Error(run.Markdown())
	}
}
