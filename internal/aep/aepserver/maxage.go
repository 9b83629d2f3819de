package aepserver

import (
	"math/rand/v2"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// subscriber is a stream or a socket, as limitAge sees it.
type subscriber interface {
	// movableReader returns the connection's reader if its cursor is all that the client
	// needs to continue on another node, and otherwise nil.
	movableReader() *store.Reader
	OnShutdown()
}

// limitAge ends a subscriber after Config.MaxSubscriberAge at the latest, so that a load
// balancer can give it to an emptier node (R3306). The age is random, so that those who
// came together do not leave together. Loop only.
func (s *Surface) limitAge(p *serve.Peer, sub subscriber) {
	most := s.cfg.MaxSubscriberAge
	if most == 0 || p.Gone() {
		return
	}
	timer := &loop.Timer{Fire: func() {
		reader := sub.movableReader()
		if reader == nil {
			s.limitAge(p, sub) // a socket's subscriptions can change
			return
		}
		reader.SendPlace()
		if !p.Gone() {
			sub.OnShutdown()
		}
	}}
	w := s.worker(p.Worker())
	w.ageTimers[p] = timer
	w.Loop().Schedule(timer, p.Now().Add(most-rand.N(most/2)))
}

// cancelAgeLimit undoes limitAge, if that applies to p.
func (w *worker) cancelAgeLimit(p *serve.Peer) {
	if timer := w.ageTimers[p]; timer != nil {
		w.Loop().Cancel(timer)
		delete(w.ageTimers, p)
	}
}

func (st *eventStream) movableReader() *store.Reader {
	if st.ending {
		return nil
	}
	return st.reader
}

func (k *socket) movableReader() *store.Reader {
	// At most one subscription has a cursor, and a watch has none. A socket that claims a
	// session would miss commands while it reconnects.
	hasMore := k.Subscriptions.Load() > 1 || k.w.watchers[k.peer].Watching() || k.claimed != nil
	if k.ending || hasMore {
		return nil
	}
	return k.reader()
}
