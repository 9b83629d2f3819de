package device

import (
	"log/slog"
	"strings"
	"testing"
)

// Covers D22.
func TestPutWarnsOfEditsThatCanLose(t *testing.T) {
	w := newTimed(t)
	a, skewA := w.device("a")
	b, _ := w.device("b")
	var log strings.Builder
	a.o.Log = slog.New(slog.NewTextHandler(&log, nil))
	edit := func(id, warning string) {
		t.Helper()
		log.Reset()
		put(t, a, id, "of a")
		if got := log.String(); !strings.Contains(got, warning) || warning == "" && got != "" {
			t.Errorf("editing %s: logged %q, want %q", id, got, warning)
		}
	}
	edit("x", "")
	w.sync(a, b)
	put(t, b, "x", "of b")
	skewA(-year)
	edit("y", "behind")
	w.sync(b, a)
	edit("y", "")
	edit("x", "will replace")
}
