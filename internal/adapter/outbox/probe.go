package outbox

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// probeTimeout is how long a connection may make no progress after Probe.
var probeTimeout = 3 * time.Second

// probe watches a connection until an event is acknowledged.
type probe struct {
	segment *segment // nil while no event is awaited
	end     int64    // the offset that follows the event
	watch   *transport.Watchdog
}

// Probe makes the outbox reconnect if the connection falls silent before the relay has
// acknowledged the session's last event (R1451). A connection dies in silence when the
// machine changes networks, and is otherwise replaced only after 10 s or more.
func (o *Outbox) Probe(session string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.reader
	if r == nil || r.ctx.Err() != nil {
		return
	}
	for _, g := range slices.Backward(o.segments) {
		if g.session.name == session {
			r.probeLocked(g)
			return
		}
	}
}

// Reconnect replaces a connection that is probably dead.
func (o *Outbox) Reconnect(reason string) {
	o.cfg.Relay.HTTP.CloseIdleConnections()
	o.update(func() {
		if o.reader != nil {
			o.reader.cancel(errors.New(reason))
		}
	})
}

// probeLocked awaits the end of a segment, in place of any earlier event.
func (r *reader) probeLocked(g *segment) {
	if g.pending() == 0 {
		return
	}
	p := &r.probe
	isRunning := p.segment != nil
	p.segment = g
	p.end = g.end.bytes
	if isRunning {
		return
	}
	timeout := r.o.probePatience.Limit(probeTimeout)
	p.watch = transport.NewWatchdog(timeout, func() {
		r.o.cfg.Relay.HTTP.CloseIdleConnections() // they took the same path
		r.cancel(fmt.Errorf("no reply from the relay within %s of a question", timeout))
	})
	p.watch.Begin()
}

// advanceProbeLocked follows an acknowledgement, or the arrival of a part of a long event.
func (r *reader) advanceProbeLocked() {
	switch p := &r.probe; {
	case p.segment == nil:
	case p.segment.acked.bytes >= p.end, !slices.Contains(r.o.segments, p.segment): // or evicted
		r.endProbeLocked()
	default:
		p.watch.Extend()
	}
}

// endProbeLocked stops the probe. If it has run out, the next one is more patient: a proxy
// may hide the progress of a long event, which each new question would otherwise start over.
func (r *reader) endProbeLocked() {
	p := &r.probe
	if p.segment == nil {
		return
	}
	p.segment = nil
	if p.watch.End() {
		r.o.probePatience.RunOut()
	}
}
