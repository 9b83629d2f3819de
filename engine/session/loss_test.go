package session

import (
	"strings"
	"testing"
)

// Covers R817.
func TestMergeMarksALoss(t *testing.T) {
	f := func(name string, evict bool, later, want string) {
		t.Helper()
		b, log := newBuffers(Config{EventsPerSession: 10, Sessions: 1})
		w := writer{t: t, b: b}
		w.put("s", "0:0 0:1")
		if evict {
			w.put("other", "0:0")
		}
		from := log.Next()
		b.NoteLoss(from)
		w.put("s", later)
		var gaps []string
		m := b.Merge(from, log.Next(), []string{"s"})
		for step, ok := m.Next(); ok; step, ok = m.Next() {
			if step.Gap {
				gaps = append(gaps, text(step.Earliest))
			}
		}
		if got := strings.Join(gaps, " "); got != want {
			t.Errorf("%s: gaps before %q, want %q", name, got, want)
		}
	}
	f("head resent", false, "0:2 0:4 0:6", "0:4")
	f("tail resent", false, "0:4 0:3", "0:3")
	f("all resent", false, "0:4 0:2 0:3", "")
	f("new epoch at once", false, "1:0", "1:0")
	f("new epoch later", false, "0:2 1:0", "")
	f("evicted", true, "0:4", "0:4")
	f("evicted and complete", true, "0:2", "")
}
