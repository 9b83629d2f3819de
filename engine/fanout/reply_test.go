package fanout_test

import (
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// Replies that wait for the same pass leave together, in order.
func TestWaitingRepliesShareWrites(t *testing.T) {
	e := simloop.New(simloop.Config{})
	c := e.Connect("c", 0, simloop.Unlimited, false)
	all, err := simloop.ParseFilter("all")
	if err != nil {
		t.Fatal(err)
	}
	c.Subscribe(&fanout.Sub{ID: "a", Selector: all}, fanout.Plan{})
	c.Loop.Run(100)
	e.Append(&simloop.Event{Session: "s"})
	want := "[subscribed a][s 0:0 e1]"
	for i := range 1000 {
		c.Reply(strconv.Itoa(i))
		want += "[reply " + strconv.Itoa(i) + "]"
	}
	c.Loop.Run(100)
	if got := string(c.Socket.Received()); got != want || c.Socket.Writes > 3 {
		t.Errorf("%d writes of %d bytes, want 3 of %d: %.80s", c.Socket.Writes, len(got), len(want), got)
	}
}
