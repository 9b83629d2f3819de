package aepwsserver

import (
	"fmt"
	"testing"
	"time"
)

// wantLittleHeld lets each of a crowd stall inside what send brings it, and weighs the heap.
func wantLittleHeld(t *testing.T, crowd []*largeReader, send func()) {
	t.Helper()
	const eachBytes, sharedBytes = 12 << 10, 2 << 20
	before := heapBytes()
	for _, w := range crowd {
		w.Room(startBytes)
	}
	send()
	if held := heapBytes() - before; held > sharedBytes+len(crowd)*eachBytes {
		t.Errorf("%d subscribers hold %d bytes each", len(crowd), held/len(crowd))
	}
	for _, w := range crowd {
		if w.Short == 0 {
			t.Fatal("a subscriber has not stalled")
		}
	}
}

func (r *rig) openCrowd(offer string) (crowd []*largeReader) {
	for n := range 200 {
		crowd = append(crowd, r.openReader(n%2, "plain", offer, "at_least_once"))
	}
	return crowd
}

func TestACrowdThatStallsInAReplayHoldsLittle(t *testing.T) {
	f := func(t *testing.T, size int, offer string, fromDisk bool) {
		r, publisher := newLargeRig(t)
		var ids []string
		for i := range 60_000 / size {
			ids = append(ids, fmt.Sprint("e", i))
			publisher.publishPadded(ids[i], size)
		}
		if fromDisk {
			r.forgetEvents()
		}
		crowd := r.openCrowd(offer)
		wantLittleHeld(t, crowd, func() {
			for _, w := range crowd {
				w.subscribe(`,"from_cursor":"first:1"`)
			}
		})
		crowd[0].wantIDs(ids...)
		crowd[len(crowd)-1].wantIDs(ids...)
	}
	for _, size := range []int{2000, 60_000} {
		for _, offer := range everyOffer {
			t.Run(fmt.Sprint(size, ", ", offer), func(t *testing.T) { f(t, size, offer, false) })
		}
		t.Run(fmt.Sprint(size, " from disk"), func(t *testing.T) { f(t, size, "none", true) })
	}
}

func TestACrowdThatStallsInARedeliveryHoldsLittle(t *testing.T) {
	r, publisher := newLargeRig(t)
	crowd := r.openCrowd("none")
	for _, w := range crowd {
		w.subscribe("")
	}
	publisher.publishPadded("medium", 60_000)
	wantLittleHeld(t, crowd, func() { r.pass(3 * time.Second) })
	if got := crowd[0].take(); len(got) != 2 || got[1].Delivery.Attempt != 2 {
		t.Errorf("got %+v, want two attempts", got)
	}
}

// All stall inside the event, so each one's frame is in use when the next asks for its own.
func TestOnlyEqualDeliveriesShareAFrame(t *testing.T) {
	r, publisher := newLargeRig(t)
	publisher.publishPadded("medium", 20_000)
	var crowd []*largeReader
	for _, offer := range everyOffer {
		for _, mode := range []string{"best_effort", "at_least_once"} {
			for n := range 2 {
				w := r.openReader(n, "plain", offer, mode)
				w.Room(startBytes)
				w.subscribe(`,"from_cursor":"first:1"`)
				crowd = append(crowd, w)
			}
		}
	}
	for _, w := range crowd {
		if got := w.take(); len(got) != 1 || got[0].compressed != (w.offer != "none") {
			t.Errorf("%s: got %+v", w.offer, got)
		}
	}
}

// Covers B5.
func TestABatchMayMixSmallAndMediumEvents(t *testing.T) {
	r, publisher := newLargeRig(t)
	var ids []string
	for i, size := range []int{500, 9000, 500, 20_000, 9000, 500} {
		ids = append(ids, fmt.Sprint("e", i))
		publisher.publishPadded(ids[i], size)
	}
	for _, offer := range everyOffer {
		for _, room := range []int{startBytes, 1 << 20} {
			w := r.openReader(0, "plain", offer, "at_least_once")
			w.Room(room)
			w.subscribe(`,"from_cursor":"first:1"`)
			w.wantIDs(ids...)
		}
	}
}
