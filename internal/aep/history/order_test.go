package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Covers R3113.
func TestReaderFurthestBackGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o order
		var jobs []*job
		for _, place := range []uint64{30, 10, 20, 10} {
			jobs = append(jobs, &job{lane: laneFurthest, place: place, isNew: true})
			o.push(jobs[len(jobs)-1])
		}
		for _, want := range []int{1, 3, 2, 0} {
			next, from := o.pop()
			o.charge(from, time.Millisecond)
			if got := slices.Index(jobs, next); got != want {
				t.Fatalf("job %d ran, want %d", got, want)
			}
		}
	})
}

// Covers R3113.
func TestNobodyWaitsForAnEndlessCrowd(t *testing.T) {
	const crowd = 1000
	f := func(name string, late *job, mostBefore int) {
		synctest.Test(t, func(t *testing.T) {
			var o order
			for range crowd {
				o.push(&job{lane: laneFurthest, place: 1})
			}
			run := func() *job {
				next, from := o.pop()
				time.Sleep(time.Millisecond)
				o.charge(from, time.Millisecond)
				o.push(&job{lane: laneFurthest, place: 1})
				return next
			}
			for range 200 {
				run()
			}
			o.push(late)
			for before := 0; run() != late; before++ {
				if before == mostBefore {
					t.Fatalf("%s waits for more than %d jobs", name, mostBefore)
				}
			}
		})
	}
	f("a query", &job{lane: laneOther}, 1)
	f("a reader near the head", &job{lane: laneNear}, 1)
	f("a reader that scans alone", &job{lane: laneAlone}, 1)
	f("a new reader", &job{lane: laneFurthest, place: 9, isNew: true}, 2)
	f("a reader in front of the crowd", &job{lane: laneFurthest, place: 9}, crowd+10)
}
