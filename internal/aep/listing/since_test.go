package listing

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// latestOf makes a list from sessions that were last written in these batches.
func latestOf(count int, batches []int) sinceList {
	list := sinceList{count: count}
	for _, batch := range batches {
		list.add(listed{written: history.Cursor{Batch: uint64(batch) + 1}})
	}
	list.trim()
	return list
}

func TestAListKeepsTheLatestSessionsInAnyOrderOfArrival(t *testing.T) {
	const count = 10
	for total := range 5 * count {
		batches := rand.Perm(total)
		list := latestOf(count, batches)
		var cutoff uint64
		if total >= count {
			cutoff = uint64(total - count + 1)
		}
		if len(list.sessions) != min(total, count) || list.cutoff.Batch != cutoff {
			t.Fatalf("of %v, it keeps %d, down to %d", batches, len(list.sessions), list.cutoff.Batch)
		}
		for i, l := range list.sessions {
			if l.written.Batch != uint64(total-i) {
				t.Fatalf("of %v, place %d has batch %d", batches, i, l.written.Batch)
			}
		}
	}
}

func BenchmarkListOfManyFleets(b *testing.B) {
	for _, sessions := range []int{10_000, 100_000} {
		batches := rand.Perm(sessions)
		b.Run(fmt.Sprint(sessions, "-sessions"), func(b *testing.B) {
			for b.Loop() {
				latestOf(1000, batches)
			}
		})
	}
}
