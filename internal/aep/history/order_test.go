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
			jobs = append(jobs, &job{queue: queueFurthest, place: place, isNew: true})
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
func TestNobodyWaitsForEndlessReaders(t *testing.T) {
	const readers = 1000
	f := func(name string, late *job, mostBefore int) {
		synctest.Test(t, func(t *testing.T) {
			var o order
			for range readers {
				o.push(&job{queue: queueFurthest, place: 1})
			}
			run := func() *job {
				next, from := o.pop()
				time.Sleep(time.Millisecond)
				o.charge(from, time.Millisecond)
				o.push(&job{queue: queueFurthest, place: 1})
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
	f("a query", &job{queue: queueOther}, 1)
	f("a reader near the head", &job{queue: queueNear}, 1)
	f("a reader that scans alone", &job{queue: queueAlone}, 1)
	f("a new reader", &job{queue: queueFurthest, place: 9, isNew: true}, 2)
	f("a reader in front of many others", &job{queue: queueFurthest, place: 9}, readers+10)
}
