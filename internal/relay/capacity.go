package relay

import (
	"log/slog"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/admin"
)

const (
	capacityInterval = time.Second
	// overflowPause is the least time between two lines about the accept queue.
	overflowPause = time.Minute

	// closeRate is how many connections a loop is trusted to close in a second:
	// four fifths of the 45,000 that one was measured to close.
	closeRate = 36_000
	// drainUnit rounds the advice up, so that it lasts while connections grow.
	drainUnit = 5 * time.Second
)

// watchCapacity warns of settings that are too small for the relay's clients,
// until the relay stops.
func (r *Relay) watchCapacity() {
	w := capacityWarnings{log: r.log}
	r.host.Every(capacityInterval, func() {
		w.checkOverflows(r.server.Overflows(), time.Now())
		w.checkDrain(r.drainStatus())
	})
}

// drainStatus compares SLUICE_DRAIN with what the open connections need. Loops close
// connections in parallel, so it counts no more loops than there are cores.
func (r *Relay) drainStatus() admin.Drain {
	parallel := min(len(r.host.Workers), cores)
	return admin.Drain{Window: r.cfg.Drain, Needed: neededDrain(r.server.Conns(), parallel*r.closeRate)}
}

// neededDrain returns the drain window in which connections close before a
// shutdown's deadline (R1921).
func neededDrain(conns int64, perSecond int) time.Duration {
	return max(0, time.Duration(conns)*time.Second/time.Duration(perSecond)-drainTime)
}

// capacityWarnings remembers what was logged. It belongs to one goroutine.
type capacityWarnings struct {
	log        *slog.Logger
	overflows  int64
	overflowAt time.Time
	advised    time.Duration
}

// checkOverflows logs new overflows of the accept queues (R1920).
func (w *capacityWarnings) checkOverflows(o netloop.Overflows, now time.Time) {
	if o.Count == w.overflows || now.Sub(w.overflowAt) < overflowPause {
		return
	}
	w.log.Warn("the accept queue overflowed, so new clients had to wait: raise net.core.somaxconn, and Backlog of a socket unit, then restart",
		"dropped", o.Count-w.overflows, "queue_limit", o.QueueLimit)
	w.overflows = o.Count
	w.overflowAt = now
}

// checkDrain logs a drain window that is too short, and again whenever the window
// that it advised would be (R1921).
func (w *capacityWarnings) checkDrain(d admin.Drain) {
	if d.Needed <= max(d.Window, w.advised) {
		return
	}
	w.advised = d.Needed.Truncate(drainUnit) + drainUnit
	w.log.Warn("SLUICE_DRAIN is too short to close the open connections at a shutdown: raise it, and the service manager's timeout",
		"drain", d.Window, "advised", w.advised)
}
