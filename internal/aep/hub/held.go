package hub

import (
	"sync/atomic"
	"time"
)

// Held names a resource that fleets share. A fleet is "held" for a resource when it has to
// wait, loses data or is refused because it is the one that uses most of it (R1800).
type Held uint8

// What fleets share.
const (
	HeldForEvents      Held = iota // the loops' time for matching
	HeldForExports                 // decoding, and the memory of exports
	HeldForQueries                 // lists, and pages of the history
	HeldForRows                    // the making of rows
	HeldForHistory                 // room in the log
	HeldForBodies                  // the memory of unfinished input
	HeldForFilters                 // the memory of filters and subscriptions
	HeldForTables                  // the memory of what the relay remembers, and may forget
	HeldForState                   // the memory of what it must not forget
	HeldForSubscribers             // the loops' time for its subscribers that have fallen behind
	heldKinds
)

var heldNames = [heldKinds]string{"events", "exports", "queries", "rows", "history", "bodies", "filters", "tables", "state", "subscribers"}

// String returns the label of a metric.
func (h Held) String() string { return heldNames[h] }

// pauseMillis returns the quiet time that ends a period in which a fleet (tenant) is throttled
// for overusing the shared resource h. Where throttling means waiting, the time is short: a
// fleet that sends too much has to wait again at once, unlike one that sends a burst each
// second. Where it means refusing requests or dropping data, the incidents are further apart,
// so the time is longer.
func (h Held) pauseMillis() int64 {
	switch h {
	case HeldForHistory, HeldForBodies, HeldForFilters, HeldForTables, HeldForState:
		return 10_000
	}
	return 500
}

// heldCounts records, for each resource that fleets share, how often a fleet was held: made to
// wait, trimmed or refused for using most of it (times). It also records when that last
// happened (millis), and when the current series of such incidents began (runMillis). Both are
// in Unix milliseconds.
type heldCounts [heldKinds]struct{ times, millis, runMillis atomic.Int64 }

// NoteHeld counts one wait, trim or refusal of the fleet. Any goroutine.
func (f *Fleet) NoteHeld(why Held) {
	f.NoteStillHeld(why)
	f.held[why].times.Add(1)
}

// NoteStillHeld records that a wait of the fleet goes on. Any goroutine.
func (f *Fleet) NoteStillHeld(why Held) {
	c, now := &f.held[why], time.Now().UnixMilli()
	if now-c.millis.Load() > why.pauseMillis() {
		c.runMillis.Store(now)
	}
	c.millis.Store(now)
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
	// Duration is how long it has been held without a pause, 0 if it is not held now.
	Duration time.Duration
}

// Holds lists each fleet and resource for which the fleet has ever been held.
func (h *Hub) Holds() (holds []Hold) {
	for _, f := range h.All() {
		for why := range heldKinds {
			c := &f.held[why]
			hold := Hold{Fleet: f.Name, For: why, Times: c.times.Load(), Last: time.UnixMilli(c.millis.Load())}
			if time.Since(hold.Last).Milliseconds() <= why.pauseMillis() {
				hold.Duration = time.Since(time.UnixMilli(c.runMillis.Load()))
			}
			if hold.Times > 0 {
				holds = append(holds, hold)
			}
		}
	}
	return holds
}
