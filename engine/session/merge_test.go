package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Sessions of several chunks, written in order, nearly so and at random, merge
// into arrival order, also while trimming overtakes the reader.
func TestR276Merge(t *testing.T) {
	for seed := range uint64(10) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		b, log := newBuffers(Config{EventsPerSession: 700, Sessions: 3})
		var all []*stream.Entry
		put := func() {
			jitter := []int64{1, 20, 1 << 20}[rnd.IntN(3)]
			e := newEntry(fmt.Sprint(jitter), stream.Sequence{Seq: int64(len(all)) + rnd.Int64N(jitter)}, 1)
			all = append(all, e)
			b.Put(e, keyOf(uint64(len(all))))
		}
		for range 1800 {
			put()
		}
		from := rnd.IntN(600)
		owed := all[from:]
		m := b.Merge(stream.Pos(from+1), log.Next(), nil)
		missed, marked := map[string]bool{}, map[string]bool{}
		for step, ok := m.Next(); ok; step, ok = m.Next() {
			if step.Gap {
				marked[step.Session] = true
			}
			if step.Entry == nil {
				continue
			}
			i := slices.Index(owed, step.Entry)
			if i < 0 {
				t.Fatalf("seed %d: entry %d is not owed", seed, step.Entry.Pos())
			}
			for _, e := range owed[:i] {
				if missed[e.Session] = true; !marked[e.Session] {
					t.Fatalf("seed %d: entry %d is skipped before any marker", seed, e.Pos())
				}
			}
			owed = owed[i+1:]
			for range seed % 4 {
				put()
			}
		}
		for _, e := range owed {
			missed[e.Session] = true
		}
		if fmt.Sprint(missed) != fmt.Sprint(marked) || seed%4 == 0 && len(missed) > 0 {
			t.Errorf("seed %d: entries are missing in %v, markers in %v", seed, missed, marked)
		}
	}
}
