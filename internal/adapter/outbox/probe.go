package outbox

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// probeTimeout is how long the relay may acknowledge nothing after Probe.
var probeTimeout = 3 * time.Second

// Probe makes the outbox reconnect if the relay falls silent before it has
// acknowledged the session's last event. A connection dies in silence when the
// machine changes networks, and is otherwise replaced only after 10 s or more.
func (o *Outbox) Probe(session string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.reader
	for _, g := range slices.Backward(o.segments) {
		if r != nil && g.session.name == session {
			if r.awaited.segment == nil {
				go r.probe(r.settled, probeTimeout)
			}
			r.awaited = ackPoint{segment: g, end: g.end}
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

// probe runs until r.awaited is acknowledged or the attempt ends.
func (r *reader) probe(settled int64, timeout time.Duration) {
	for acked, silent := false, false; !acked; {
		select {
		case <-r.ctx.Done():
			return
		case <-time.After(timeout):
		}
		r.o.update(func() {
			silent, settled = r.settled == settled, r.settled
			if acked = r.awaited.segment.acked.bytes >= r.awaited.end.bytes; acked {
				r.awaited = ackPoint{}
			}
		})
		if silent && !acked {
			r.o.cfg.Relay.HTTP.CloseIdleConnections() // they took the same path
			r.cancel(fmt.Errorf("no reply from the relay within %s of a question", timeout))
		}
	}
}
