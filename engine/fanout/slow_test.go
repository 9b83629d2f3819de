package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// A kernel that accepts nothing may still be delivering what it has. Covers R4003.
func TestAcknowledgedBytesAreProgress(t *testing.T) {
	e := simloop.New(simloop.Config{Limits: fanout.Limits{SoftBytes: 100, HardBytes: 1 << 20, StallAfter: 5 * time.Second}})
	all, err := simloop.ParseFilter("all")
	if err != nil {
		t.Fatal(err)
	}
	c := e.Connect("c", 0, 100, false)
	c.Subscribe(&fanout.Sub{ID: "a", Selector: all}, fanout.Plan{})
	e.Loops[0].Run(100)
	shedAfter := func(seconds, ackedBytes int) int64 {
		for range seconds {
			for range 20 {
				e.Append(&simloop.Event{Session: "s"})
			}
			c.Socket.Ack(ackedBytes)
			e.Clock.Advance(1100 * time.Millisecond)
			e.Loops[0].Run(100)
		}
		return c.Member.State().ShedEvents
	}
	if shed := shedAfter(20, 1); shed != 0 {
		t.Errorf("a slow reader has lost %d events", shed)
	}
	if shedAfter(7, 0) == 0 {
		t.Error("a stalled reader has lost nothing")
	}
}
