package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// A fleet is noisy if its recent events are at least noisyEvents, and noisyFactor times the
// average of the other fleets that publish (R1804).
const (
	noisyEvents = 2 * minWindow
	noisyFactor = 4
)

// noiseDetector compares the fleets' recent events, and knows which of them are noisy. Its methods that
// end in Locked need the window's lock. Any goroutine.
type noiseDetector struct {
	// Atomic.
	events, fleets atomic.Int64 // the sum of the windows' recent, and how many have any
	noisy          atomic.Pointer[[]entry.FleetKey]

	mu sync.Mutex // held while noisy is replaced; taken after a window's
}

func (d *noiseDetector) addLocked(g *admissionWindow, events int) {
	if g.recent == 0 {
		d.fleets.Add(1)
	}
	g.recent += int64(events)
	d.events.Add(int64(events))
}

// decayLocked halves a window's recent events.
func (d *noiseDetector) decayLocked(g *admissionWindow) {
	if g.recent == 1 {
		d.fleets.Add(-1)
	}
	d.events.Add(g.recent/2 - g.recent)
	g.recent /= 2
	if g.noisy {
		d.judgeLocked(g)
	}
}

// judgeLocked decides anew whether a fleet is noisy.
func (d *noiseDetector) judgeLocked(g *admissionWindow) {
	others := d.fleets.Load() - 1
	noisy := g.recent >= noisyEvents && g.recent*others >= noisyFactor*(d.events.Load()-g.recent)
	if noisy == g.noisy {
		return
	}
	g.noisy = noisy
	d.mu.Lock()
	defer d.mu.Unlock()
	var keys []entry.FleetKey
	if old := d.noisy.Load(); old != nil {
		keys = slices.DeleteFunc(slices.Clone(*old), func(key entry.FleetKey) bool { return key == g.key })
	}
	if noisy {
		keys = append(keys, g.key)
	}
	d.noisy.Store(&keys)
}

// isNoisy implements fanout.Set.IsFlood. Commands and their acknowledgements keep their priority.
func (d *noiseDetector) isNoisy(e *stream.Entry) bool {
	keys := d.noisy.Load()
	if keys == nil || len(*keys) == 0 {
		return false
	}
	ev, key := entry.Unwrap(e.Event)
	return ev != nil && slices.Contains(*keys, key) && (!e.Awaited || ev.Type() == "attention.requested")
}
