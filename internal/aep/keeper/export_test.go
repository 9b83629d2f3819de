package keeper

import (
	"strconv"

	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// SetLimits replaces the limits of a Keeper that does no work just now. The lock orders that before its timers.
func (k *Keeper) SetLimits(live int, cfg Config) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.maxLive = live
	k.cfg = cfg
}

// IsIdle reports whether the Keeper has no question, timer or goroutine for its upkeep.
func (k *Keeper) IsIdle() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.live)+len(k.opening)+len(k.fleets)+len(k.waiters)+len(k.deleting)+k.workers == 0 && k.sweeper == nil && !k.doesChores
}

const MaxFleetCalls = maxFleetCalls

// Events returns all events that follow from the record, in order.
func (r *Record) Events() (texts [][]byte) {
	for _, e := range r.appendOwn(nil, r.eventsAfter(0, func(string) bool { return false })) {
		texts = append(texts, e.Text)
	}
	return texts
}

// AddLive puts open questions without records into the index.
func (k *Keeper) AddLive(f *hub.Fleet, count int) (sessions []string) {
	for i := range count {
		r := &Record{ID: idOf(f.Name, "job", strconv.Itoa(i))}
		k.addLocked(f, r).state = Open
		sessions = append(sessions, r.OwnSession())
	}
	k.sweeper.Stop()
	return sessions
}

// Sweep runs one sweep.
func (k *Keeper) Sweep() {
	k.sweep()
	k.sweeper.Stop()
}
