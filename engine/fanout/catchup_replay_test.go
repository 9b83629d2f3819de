package fanout_test

import (
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/simloop"
)

func TestTheGapOfAReplayIsNoDelivery(t *testing.T) {
	e := simloop.New(simloop.Config{Buffers: session.Config{EventsPerSession: 2, Sessions: 10}})
	burst(e, 6, 100)
	c := e.Connect("c", 0, simloop.Unlimited, false)
	c.Member.Subscribe(subscription(t, "a", "all"), fanout.Plan{From: []fanout.From{afterFirst}}, nil)
	settle(t, e)
	if s := c.Set.Stats(); s.Gaps != 1 || s.Deliveries != 2 {
		t.Errorf("%d gaps and %d deliveries, want 1 and 2", s.Gaps, s.Deliveries)
	}
}
