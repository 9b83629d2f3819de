package hub

import (
	"sync/atomic"
	"time"
)

// Held is something scarce for which a fleet has waited, was trimmed or was refused,
// because it used most of it (R1800).
type Held uint8

// What fleets share.
const (
	HeldForEvents  Held = iota // the loops' time for matching
	HeldForExports             // decoding, and the memory of exports
	HeldForQueries             // lists, and pages of the history
	HeldForRows                // the making of rows
	HeldForHistory             // room in the log
	HeldForBodies              // the memory of unfinished input
	HeldForFilters             // the memory of filters and subscriptions
	heldKinds
)

var heldNames = [heldKinds]string{"events", "exports", "queries", "rows", "history", "bodies", "filters"}

// String returns the label of a metric.
func (h Held) String() string { return heldNames[h] }

// heldCounts has a fleet's counts, and the Unix milliseconds of the latest of each.
type heldCounts [heldKinds]struct{ times, millis atomic.Int64 }

// NoteHeld counts one wait, trim or refusal of the fleet. Any goroutine.
func (f *Fleet) NoteHeld(why Held) {
	f.held[why].times.Add(1)
	f.held[why].millis.Store(time.Now().UnixMilli())
}

// HeldNoter returns a function that calls NoteHeld for a fleet's name, if it exists.
func (h *Hub) HeldNoter(why Held) func(fleet string) {
	return func(fleet string) {
		if f := h.Find(fleet); f != nil {
			f.NoteHeld(why)
		}
	}
}

// Hold says how often a fleet was held for one thing, and when last.
type Hold struct {
	Fleet string
	For   Held
	Times int64
	Last  time.Time
}

// Holds lists all that any fleet was ever held for.
func (h *Hub) Holds() (holds []Hold) {
	for _, f := range h.All() {
		for why := range heldKinds {
			if times := f.held[why].times.Load(); times > 0 {
				holds = append(holds, Hold{f.Name, why, times, time.UnixMilli(f.held[why].millis.Load())})
			}
		}
	}
	return holds
}
