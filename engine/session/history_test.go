package session

import (
	"fmt"
	"strings"
	"testing"
)

// inTurn writes one entry a round to each of n sessions.
func (w *writer) inTurn(prefix string, n int, rounds int64) {
	for seq := range rounds {
		for i := range n {
			w.run(fmt.Sprint(prefix, i), 0, seq, seq)
		}
	}
}

// Covers R164.
func TestGradualEviction(t *testing.T) {
	const limit, rounds = 20, 10
	for _, active := range []int{limit + 1, 2 * limit, 5 * limit} {
		b, _ := newBuffers(Config{EventsPerSession: 100, Sessions: limit, Gradual: true})
		w := writer{t: t, b: b}
		w.inTurn("old", active, rounds)
		if n := b.Events(); n < (limit-1)*(rounds-1) || b.Sessions() != limit {
			t.Errorf("%d active: %d events in %d sessions", active, n, b.Sessions())
		}
		checkLists(t, b)

		// Two sessions that go on alone both get a place.
		var evicted []string
		for i := range active {
			if name := fmt.Sprint("old", i); b.shard(name).sessions[name] == nil {
				evicted = append(evicted, name)
			}
		}
		pair := []string{evicted[0], b.lastReturned.name}
		for seq := range int64(5) {
			w.run(pair[0], 1, seq, seq)
			w.run(pair[1], 1, seq, seq)
		}
		for _, name := range pair {
			if _, got := resume(t, b, name, at(t, "1:1")); got != "1:2 1:3 1:4" {
				t.Errorf("%d active: %s holds %q", active, name, got)
			}
		}

		w.inTurn("new", limit, 1)
		if held := strings.Join(names(b), " "); strings.Contains(held, "old") {
			t.Errorf("%d active: new sessions did not replace the old: %s", active, held)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	b, log := newBuffers(Config{EventsPerSession: 1, Sessions: 3})
	w := writer{t: t, b: b}
	w.inTurn("s", 200, 1)
	n := -b.Sessions()
	for i := range b.shards {
		n += len(b.shards[i].knownNames())
	}
	if n < 3*historyFactor || n > 2*3*historyFactor {
		t.Errorf("%d evicted sessions are remembered", n)
	}
	if step, _ := b.Merge(1, log.Next(), []string{"s0"}).Next(); !step.Gap {
		t.Error("a forgotten session that is asked for by name has no gap")
	}
}
