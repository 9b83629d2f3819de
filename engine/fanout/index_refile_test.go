package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// The router has routed a whole burst with the old keys by the time that a subscription moves.
func TestRefiledSubscriptionsLoseNothing(t *testing.T) {
	const readers = 200
	r := rand.New(rand.NewPCG(1, 2))
	e := simloop.New(simloop.Config{Loops: 2})
	conns, want := make([]counting, readers), make([]int64, readers)
	for i := range conns {
		conns[i].open(e.Sets[i%2])
		conns[i].Member.Subscribe(subscription(t, "a", fmt.Sprintf("attr:to=all|to=%d&session:s|t%[1]d", i)), fanout.Plan{}, nil)
	}
	settle(t, e)
	add := func(session, to string) {
		e.Log.Append((&simloop.Event{Session: session, Name: "e", Attrs: []string{"to=" + to}, Bytes: 100}).Entry())
	}
	// The busy value changes twice, so that subscriptions also move back.
	for _, busy := range [][2]string{{"s", "nobody"}, {"other", "all"}, {"s", "nobody"}} {
		var candidates int64
		for range 8 {
			candidates = -e.Sets[0].Stats().Candidates
			for range 50 {
				add(busy[0], busy[1])
				i := r.IntN(readers)
				add(fmt.Sprint("t", i), fmt.Sprint(i))
				want[i]++
			}
			e.Waker.Wake()
			settle(t, e)
			candidates += e.Sets[0].Stats().Candidates
		}
		if candidates > 50*5 {
			t.Errorf("%v: %d candidates for 100 events", busy, candidates)
		}
	}
	for i := range conns {
		if got := int64(conns[i].seen.Load()); got != want[i] {
			t.Errorf("reader %d got %d of %d events", i, got, want[i])
		}
	}
}
