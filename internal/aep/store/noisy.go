package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// A fleet is noisy if its count of recent events is at least noisyEvents, and at least
// noisyFactor times the average of the other fleets that publish (R1804). The minimum exempts a
// small burst, which cannot delay others much. The factor exempts fleets that are about equally
// busy. Submit judges a fleet only when its events in progress, including the new ones, exceed
// half the minimum admission window (minWindow/2), so a fleet that stays at or below that never
// becomes noisy.
const (
	noisyEvents = 2 * minWindow
	noisyFactor = 4
)

// noiseDetector finds the noisy fleets: those that have recently published far more events
// than the others. Their deliveries get a lower priority. Methods that end in Locked need the
// lock of the window that they are given. Any goroutine.
type noiseDetector struct {
	// Atomic.
	events, fleets atomic.Int64 // the sum of all windows' recent events; how many windows have any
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

// isNoisy tells the fan-out whether an entry comes from a noisy fleet, and so loses its
// priority. Commands and their acknowledgements never do, but questions can.
func (d *noiseDetector) isNoisy(e *stream.Entry) bool {
	keys := d.noisy.Load()
	if keys == nil || len(*keys) == 0 {
		return false
	}
	ev, key := entry.Unwrap(e.Event)
	return ev != nil && slices.Contains(*keys, key) && (!e.Awaited || ev.Type() == "attention.requested")
}
