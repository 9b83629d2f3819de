package session

import (
	"strings"
	"testing"
)

// Covers R1241.
func TestSparseSessionReportsOnlyKnownLoss(t *testing.T) {
	// steps are positions to put, "loss" or "evict". want has the markers of a replay
	// after a position and, after "|", those of a merge of everything.
	f := func(name, steps, after, want string) {
		t.Helper()
		b, log := newBuffers(Config{EventsPerSession: 3, Sessions: 1})
		b.ExpectRewinds()
		b.ExpectSkips(func(session string) bool { return session == "s" })
		w := writer{t: t, b: b}
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "loss":
				b.NoteLoss(log.Next())
			case "evict":
				w.put("other", "0:0")
			default:
				w.put("s", step)
			}
		}
		var gaps []string
		r, gap, earliest := b.Start("s", at(t, after), log.Next())
		for done := false; gap || !done; _, gap, earliest, done = b.Next(&r, nil, 1, 1) {
			if gap {
				gaps = append(gaps, text(earliest))
			}
		}
		gaps = append(gaps, "|")
		m := b.Merge(1, log.Next(), []string{"s"})
		for step, ok := m.Next(); ok; step, ok = m.Next() {
			if step.Gap {
				gaps = append(gaps, text(step.Earliest))
			}
		}
		if got := strings.Join(gaps, " "); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	f("skips", "0:100 0:200 0:300", "0:100", "|")
	f("from zero", "0:100 0:200", "0:0", "|")
	f("between entries", "0:100 0:200", "0:150", "|")
	f("after a trimmed history", "loss 0:100 0:200 0:300", "0:100", "|")
	f("across a loss", "0:100 loss 0:200 0:300", "0:100", "|")
	f("second writer is behind", "0:200 0:100 0:300", "0:100", "|")
	f("position is gone", "loss 0:200 0:300", "0:100", "0:200 |")
	f("trimmed", "0:100 0:200 0:300 0:400 0:500", "0:100", "0:300 | 0:300")
	f("trimmed, from zero", "0:100 0:200 0:300 0:400", "0:0", "0:200 | 0:200")
	f("trimmed up to the position", "0:100 0:200 0:300 0:400", "0:100", "| 0:200")
	f("evicted", "0:100 0:200 evict 0:300", "0:100", "0:300 | 0:300")
	f("evicted up to the position", "0:100 0:200 evict 0:300", "0:200", "| 0:300")
}
