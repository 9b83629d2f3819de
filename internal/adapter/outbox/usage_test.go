package outbox

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// OUTBOX-4
func TestLoggedUsageOutlivesItsStateAndItsSegment(t *testing.T) {
	r := newRig(t)
	r.add(Event{ID: "u", Type: aep.TypeUsage, Session: "s"})
	r.reopen(func() { r.must(os.Remove(filepath.Join(r.cfg.Dir, stateFile))) })
	r.stop() // nothing is saved or swept in the background
	r.workers.Wait()
	if !r.HasUsage("u") {
		t.Fatal("the id is not recovered from its segment")
	}
	r.add(Event{Type: sessionEnded, Session: "s"})
	r.add(Event{ID: "v", Type: aep.TypeUsage, Session: "s"})
	r.update(func() {
		for _, g := range r.segments {
			g.acked = g.end
		}
	})
	r.sweep(time.Now())
	if len(r.files()) == 0 {
		t.Error("the only record of an id is removed")
	}
	r.reopen()
	if len(r.files()) != 0 || !r.HasUsage("u") || !r.HasUsage("v") {
		t.Errorf("the files are %q, or an id is lost", r.files())
	}
}

func TestRememberedUsageIsBounded(t *testing.T) {
	var s state
	for i := range maxUsage + 1 {
		s.addUsage(strconv.Itoa(i))
	}
	if len(s.Usage) != maxUsage || s.hasUsage("0") || !s.hasUsage("1") {
		t.Errorf("%d ids are remembered", len(s.Usage))
	}
}
