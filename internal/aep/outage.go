package aep

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/listing"
)

const (
	outageTick = time.Second
	// outdatedTicks is how long the log may be silent before rows count as outdated: as long
	// as before a node refuses commands (R814).
	outdatedTicks = 6
	// unreadyTicks is how long a node is unready before it sends its readers away. By
	// then a load balancer has noticed, and does not send them back.
	unreadyTicks = 5
)

// The reasons for outdated rows (R1630). Any reader sees them, so they name no path.
const (
	cannotStore  = "the relay cannot store events"
	cannotFollow = "the relay cannot read new events from its history"
	cutOff       = "the relay has lost contact with its cluster"
)

// outageClock counts ticks instead of time, so that waking from sleep is no outage.
type outageClock struct {
	probing  atomic.Bool  // a barrier is under way
	unproven atomic.Int64 // ticks since the last barrier that passed
	unready  atomic.Int64 // ticks in a row in which the node was unready
}

// outage returns how the relay is cut off from its log now. It never blocks.
func (r *running) outage() listing.Outage {
	h := r.history.Load()
	if h == nil {
		return listing.Outage{}
	}
	const patience = outdatedTicks * outageTick
	o := listing.Outage{Refuses: r.clock.unready.Load() >= unreadyTicks && r.historyReady() != nil}
	switch {
	case h.cluster != nil && (h.cluster.Nodes().Silence() >= patience || h.cluster.Ready() != nil):
		o.Outdated = cutOff
	case h.store != nil && h.store.Failure() != nil, h.journal.Stats().StalledFor >= patience:
		o.Outdated = cannotStore
	case r.clock.unproven.Load() > outdatedTicks:
		o.Outdated = cannotFollow
	}
	return o
}

// checkOutage tells the surface's readers of an outage and of its end. Call it once a tick.
func (r *running) checkOutage() {
	h, c := r.history.Load(), &r.clock
	restoring := h.journal.Stats().Restoring // then there are no readers
	if h.cluster == nil && !restoring {
		c.probe(h.journal.Barrier) // a cluster has its heartbeats
	}
	if h.cluster != nil && !restoring && r.historyReady() != nil {
		c.unready.Add(1)
	} else {
		c.unready.Store(0)
	}
	if h.cluster != nil && !r.keys.isOpen.Load() {
		_ = r.Ready() // opens the gate even if nobody probes
	}
	o := r.outage()
	o.Refuses = o.Refuses && c.unready.Load()%unreadyTicks == 0 // each time visits all connections
	r.Announce(o)
}

// probe counts a tick, and begins a barrier unless one is under way.
func (c *outageClock) probe(barrier func(done func(error)) error) {
	c.unproven.Add(1)
	if c.probing.Swap(true) {
		return
	}
	done := func(err error) {
		if err == nil {
			c.unproven.Store(0)
		}
		c.probing.Store(false)
	}
	if err := barrier(done); err != nil {
		done(err)
	}
}
