package fanout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

func TestBacklogHasOnlyMembersThatAreBehind(t *testing.T) {
	e := simloop.New(simloop.Config{Limits: fanout.Limits{StallAfter: time.Hour}})
	var conns []*simloop.Conn
	for i, room := range []int{50, 250, 10_000} {
		c := e.Connect(fmt.Sprint("c", i), 0, room, false)
		c.Subscribe(subscription(t, "a", "all"), fanout.Plan{})
		conns = append(conns, c)
	}
	settle(t, e)
	for seq := range int64(5) {
		e.Append(event("s", seq))
	}
	settle(t, e)
	if got, want := e.Sets[0].Backlog(), (fanout.Backlog{Members: 2, LagEvents: 4, Largest: conns[0].Member}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	conns[0].Socket.Room(10_000)
	conns[1].Member.Close()
	settle(t, e)
	if got := e.Sets[0].Backlog(); got != (fanout.Backlog{}) {
		t.Errorf("after catching up and closing: %+v", got)
	}
}

// TestBacklogLooksAtASample: FANOUT-2. It counts a crowd, but describes only those
// that have been behind longest.
func TestBacklogLooksAtASample(t *testing.T) {
	e := simloop.New(simloop.Config{Limits: fanout.Limits{StallAfter: time.Hour}})
	for range fanout.BacklogSample {
		e.Connect("early", 0, 50, false).Subscribe(subscription(t, "a", "session:early"), fanout.Plan{})
	}
	e.Connect("late", 0, 50, false).Subscribe(subscription(t, "a", "session:late"), fanout.Plan{})
	settle(t, e)
	e.Append(event("early", 0))
	settle(t, e)
	for seq := range int64(5) {
		e.Append(event("late", seq))
	}
	settle(t, e)
	if got := e.Sets[0].Backlog(); got.Members != len(e.Conns) || got.LagEvents > 1 {
		t.Errorf("got %+v of %d members", got, len(e.Conns))
	}
}
