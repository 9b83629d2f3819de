package monitor

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
)

// erasureGrace is how long after an erasure a new example or moment still counts as the
// erased fleet's. Its sockets close, and its last requests fail, only after the erasure.
const erasureGrace = 30 * time.Second

// erasedFleets has the fleets whose grace has not ended. Any goroutine.
type erasedFleets struct {
	version atomic.Uint64

	mu    sync.Mutex           // a tally's or the recorder's is locked under it
	until map[string]time.Time // the end of each fleet's grace; guarded by mu
}

// EraseFleet makes the examples and moments name nothing of a fleet (R3945). It does not
// block. Call finish after each attempt to remove the fleet from the surfaces' files.
func (m *Monitor) EraseFleet(fleet string) (finish func() error) {
	if m.Relay.Listening() { // a start repeats all earlier erasures, and has nothing to redact
		m.erased.add(fleet, time.Now())
	}
	m.erased.version.Add(1)
	return func() error {
		m.erased.version.Add(1)
		return nil
	}
}

// ErasureVersion implements admin.ErasingSource.
func (m *Monitor) ErasureVersion() uint64 { return m.erased.version.Load() }

// add takes the time at which this node learns of the erasure, which may be long after
// another has recorded it.
func (f *erasedFleets) add(fleet string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.until == nil {
		f.until = map[string]time.Time{}
	}
	f.until[fleet] = now.Add(erasureGrace)
}

// redactErased removes what names an erased fleet. It runs before each read, and with each
// sample, so that the texts also leave the memory of a relay that nobody watches.
func (m *Monitor) redactErased(now time.Time) {
	f := &m.erased
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.until) == 0 {
		return
	}
	isErased := func(fleet string, at time.Time) bool { return at.Before(f.until[fleet]) }
	for _, tally := range slices.Concat(m.tallies()) {
		tally.Redact(func(e serve.Example) bool { return isErased(e.Fleet, e.At) })
	}
	m.hour.Forget(isErased)
	maps.DeleteFunc(f.until, func(_ string, until time.Time) bool { return now.After(until) })
}
