package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// The backlog of stalled members is worked off over many short turns, and every
// event is either delivered or counted.
func TestStalledBacklogInShortTurns(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	e := simloop.New(simloop.Config{
		LogEntries: 8192, Limits: fanout.Limits{SoftBytes: 100, HardBytes: 200, BatchBytes: 50, StallAfter: 5 * time.Second},
	})
	all, err := simloop.ParseFilter("all")
	if err != nil {
		t.Fatal(err)
	}
	l := e.Loops[0]
	for range 2 {
		c := e.Connect("c", 0, simloop.Unlimited, false)
		c.Subscribe(&fanout.Sub{ID: "a", Selector: all}, fanout.Plan{})
		l.Run(100)
		c.Socket.Stall()
	}
	const rounds, events = 10, 1500
	for range rounds {
		for range events {
			e.Append(&simloop.Event{Session: "s"})
		}
		e.Clock.Advance(1100 * time.Millisecond)
		for turns := 0; l.Turn(1); turns++ {
			if turns > 10_000 {
				t.Fatal("the loop makes no progress")
			}
		}
	}
	for _, c := range e.Conns {
		shed := int(c.Member.State().ShedEvents)
		c.Socket.Room(simloop.Unlimited)
		l.Run(1000)
		frames, _, err := c.Frames()
		got := len(frames) - 2 // without subscribed and shed
		if err != nil || shed == 0 || got+shed != rounds*events || !c.Member.Live() {
			t.Errorf("%d delivered, %d shed, disconnected %v: %v", got, shed, c.Reason, err)
		}
	}
}
