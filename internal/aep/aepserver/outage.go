package aepserver

import (
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/listing"
)

// The reason and detail with which a node disconnects watchers of the session list and readers
// with a cursor, when it has been unable to reach the cluster's history in NATS for too long,
// so that they go to another node (R1632).
const (
	reasonUnready = "unready"
	detailUnready = "this node cannot reach its cluster's log"
)

// outage returns the present one. Any goroutine.
func (s *Surface) outage() listing.Outage {
	if s.cfg.Outage == nil {
		return listing.Outage{}
	}
	return s.cfg.Outage()
}

// Announce tells clients that an outage (a loss of contact with the history) has begun, changed
// or ended. Each watcher of the session list gets a new snapshot if o.Outdated, the reason why
// the list may be stale, has changed (R1631). If o.Refuses is set, it instead disconnects the
// watchers and the readers with a cursor, so that they go to another node. Any goroutine.
func (s *Surface) Announce(o listing.Outage) {
	changed := s.watches.SetOutdated(o.Outdated)
	if !changed && !o.Refuses {
		return
	}
	for _, w := range s.workers {
		w.OnLoop(func() {
			w.WalkPeers(func(h serve.StreamHandler) { w.announce(h, o.Refuses) }, func() {})
		})
	}
}

func (w *worker) announce(h serve.StreamHandler, refuses bool) {
	var v *listing.Watcher
	var hasCursor bool
	var sendAway func()
	switch h := h.(type) {
	case *socket:
		v = w.watchers[h.peer]
		hasCursor = h.reader() != nil
		sendAway = h.sendAway
	case *eventStream:
		v = w.watchers[h.peer]
		hasCursor = h.reader != nil
		sendAway = func() { h.endWith(reasonUnready) }
	}
	switch {
	case refuses && (v.Watching() || hasCursor):
		sendAway()
	case v.Watching():
		v.Renew()
	}
}

// sendAway closes the socket so that its client reconnects to another node. It is also how a
// subscribe or watch frame is refused while the node has lost contact with the history, because
// clients do not retry after an error frame.
func (k *socket) sendAway() {
	k.closeWith(1013, reasonUnready, serve.CloseTimeout, k.stopDelivery(reasonUnready, detailUnready))
}
