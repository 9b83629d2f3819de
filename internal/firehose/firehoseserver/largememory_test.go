package firehoseserver

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestLargeFramesLeaveMemoryOnceTheyAreDisplaced(t *testing.T) {
	const ringFrames, frames = 16, 8
	r := newLoopRig(t, bounded(ringFrames))
	// The second consumer gets no small frame, which could overwrite what it has kept.
	subscribe := func(query string) []*wire {
		return []*wire{r.subscribe(query), r.subscribe(query + "&exclude=sync")}
	}
	live := subscribe("")
	slow := subscribe("")
	for _, w := range slow {
		w.Stall()
		w.Room(10)
	}
	var large relaytest.Garbage
	for range frames {
		seq := r.put(KindCommit, 100_000)
		var last [1]*stream.Frame
		if _, _, err := r.ring.Fetch(r.ring.Next()-1, last[:], 0); err != nil {
			t.Fatal(err)
		}
		large.Watch(fmt.Sprint(seq), last[0].Bytes)
	}
	r.run()
	for _, w := range slow {
		w.Room(simloop.Unlimited)
	}
	all := slices.Concat(live, slow, subscribe("cursor=0"))
	for _, w := range all {
		w.want("the large frames", commits(1, frames)...)
	}

	for range 2 * ringFrames {
		r.put(KindSync, 0)
		r.run()
	}
	large.WantCollected(t, "while the consumers stay")
	for _, w := range all {
		w.Reset()
	}
	r.run()
	large.WantCollected(t, "after they have left")
}
