package device

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers D22.
func TestUnsentEditsAreRestamped(t *testing.T) {
	for name, later := range map[string]time.Duration{"clock corrected": 0, "clock still wrong": year} {
		t.Run(name, func(t *testing.T) {
			w := newTimed(t)
			a, skewA := w.device("a")
			b, skewB := w.device("b")
			skewB(4 * time.Minute) // tolerated, so the new stamps must exceed b's
			put(t, b, "x", "before")
			put(t, b, "gone", "before")
			w.sync(b, a)
			skewA(year)
			put(t, a, "x", "draft")
			put(t, a, "gone", "")
			skewA(later)
			put(t, a, "x", "final")
			w.sync(a, b)
			has(t, b, "x", "final")
			has(t, b, "gone", "")
			put(t, b, "x", "answer")
			w.sync(b, a)
			has(t, a, "x", "answer")
			same(t, a, w.restored())
			wantState(t, a, StateSynced)
			wantState(t, b, StateSynced)
		})
	}
}

// Covers D22.
func TestFollowRestampsAfterAJump(t *testing.T) {
	w := newTimed(t)
	a, skewA := w.device("a")
	b, _ := w.device("b")
	w.follow(a)
	w.follow(b)
	for i, skew := range []time.Duration{0, year, year, 0} {
		skewA(skew)
		put(t, a, "x", fmt.Sprint("edit ", i))
		poll.Until(t, "the edit arrives", holdsText(b, "x", fmt.Sprint("edit ", i)))
	}
}

// Covers D22.
func TestWrongRelayChangesNoStamp(t *testing.T) {
	for _, ahead := range []time.Duration{year, -year} {
		w := newTimed(t)
		a, _ := w.device("a")
		w.sync(a)
		w.relayAhead.Store(int64(ahead))
		written := put(t, a, "x", "1")
		w.sync(a)
		if row, err := w.restored().Get(note("x")); err != nil || row.HLC != written.HLC {
			t.Errorf("relay off by %v: %s became %s, %v", ahead, written.HLC, row.HLC, err)
		}
		wantState(t, a, StateSynced)
	}
}

// Covers D22.
func TestClockSetBackChangesNoStamp(t *testing.T) {
	w := newTimed(t)
	a, skewA := w.device("a")
	written := put(t, a, "x", "1")
	skewA(-year)
	w.sync(a)
	if row, err := a.Get(note("x")); err != nil || row.HLC != written.HLC {
		t.Errorf("%s became %s, %v", written.HLC, row.HLC, err)
	}
}

// A device must not change the stamp of an event that a relay may have.
// Covers D23.
func TestSentEventsAreReported(t *testing.T) {
	w, a, b := poisoned(t, year)
	wantState(t, a, StateClockAhead)
	wantState(t, b, StateDeferred)
	row, err := a.Get(note("x"))
	if err != nil || row.HLC < fmt.Sprint(w.truth.now().Add(devicestore.MaxAhead).UnixMilli()) {
		t.Errorf("restamped to %s, %v", row.HLC, err)
	}
}
