package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// A fleet floods if its recent events are at least floodEvents, and floodFactor times the
// average of the other fleets that publish (R1804).
const (
	floodEvents = 2 * valveEvents
	floodFactor = 4
)

// floodDetector compares the fleets' recent events, and knows which of them flood. Its methods that
// end in Locked need the valve's lock. Any goroutine.
type floodDetector struct {
	// Atomic.
	events, fleets atomic.Int64 // the sum of the valves' recent, and how many have any
	flooding       atomic.Pointer[[]entry.FleetKey]

	mu sync.Mutex // held while flooding is replaced; taken after a valve's
}

func (d *floodDetector) addLocked(g *valve, events int) {
	if g.recent == 0 {
		d.fleets.Add(1)
	}
	g.recent += int64(events)
	d.events.Add(int64(events))
}

// decayLocked halves a valve's recent events.
func (d *floodDetector) decayLocked(g *valve) {
	if g.recent == 1 {
		d.fleets.Add(-1)
	}
	d.events.Add(g.recent/2 - g.recent)
	g.recent /= 2
	if g.floods {
		d.judgeLocked(g)
	}
}

// judgeLocked decides anew whether a fleet floods.
func (d *floodDetector) judgeLocked(g *valve) {
	others := d.fleets.Load() - 1
	floods := g.recent >= floodEvents && g.recent*others >= floodFactor*(d.events.Load()-g.recent)
	if floods == g.floods {
		return
	}
	g.floods = floods
	d.mu.Lock()
	defer d.mu.Unlock()
	var keys []entry.FleetKey
	if old := d.flooding.Load(); old != nil {
		keys = slices.DeleteFunc(slices.Clone(*old), func(key entry.FleetKey) bool { return key == g.key })
	}
	if floods {
		keys = append(keys, g.key)
	}
	d.flooding.Store(&keys)
}

// isFlood implements fanout.Set.IsFlood. Commands and their acknowledgements keep their priority.
func (d *floodDetector) isFlood(e *stream.Entry) bool {
	keys := d.flooding.Load()
	if keys == nil || len(*keys) == 0 {
		return false
	}
	ev, key := entry.Unwrap(e.Event)
	return ev != nil && slices.Contains(*keys, key) && (!e.Awaited || ev.Type() == "attention.requested")
}
