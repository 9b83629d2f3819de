package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

var (
	// ErrDefaultFleet refuses to erase the fleet that every relay has.
	ErrDefaultFleet = errors.New("the fleet " + auth.DefaultFleet + " cannot be erased")
	// ErrErased fails the events that were admitted to a fleet before its erasure.
	ErrErased = history.ErrErased
)

// Erase deletes the named fleet and its data on every node, whether or not this node knows the
// fleet (R3540). It blocks. Like Delete, it returns the JSON members that tell the client when
// the events leave the disk. After an error the fleet may have been erased anyway, and the
// call is safe to repeat.
func (s *Store) Erase(name string) (members string, err error) {
	if name == "" || name == auth.DefaultFleet {
		return "", ErrDefaultFleet
	}
	if s.hub.ErasedAt(name).IsZero() && s.hub.ErasedCount() >= history.MaxErasures {
		return "", history.ErrTooManyErasures
	}
	return s.erase(name)
}

func (m memoryStore) erase(name string) (string, error) {
	m.s.hub.EraseFleet(name, time.Now(), func(f *hub.Fleet) {
		// Wait for every loop. Even one without connections may still be inserting the rest of
		// a request.
		for _, w := range m.s.workers {
			m.s.endPeersOn(w, peersOf(f))
		}
	})
	return `"history":"none"`, nil
}

func (js journalStore) erase(name string) (string, error) {
	if err := js.j.Erase(name); err != nil {
		return "", err
	}
	// Record the erasure in the cluster's key-value bucket before confirming it. If all nodes
	// died now, the erasure marker could expire from the NATS stream, while the fleet's usage
	// totals would stay in the bucket.
	ctx, cancel := context.WithTimeout(context.Background(), history.DefaultWait)
	defer cancel()
	if err := js.s.derived.ShareErasures(ctx); err != nil {
		return "", fmt.Errorf("erase the fleet's totals: %w", err)
	}
	return erasure(js.j.State(), time.Now()), nil
}

// disconnect ends the streams and sockets of an erased fleet.
func (k *sink) disconnect(f *hub.Fleet) {
	if !k.s.restoring.Load() {
		k.endPeers(peersOf(f))
	}
}

func peersOf(f *hub.Fleet) PeerChoice {
	return func(g *auth.Grant, _ bool) bool { return g.Fleet == f.Name && !g.AllFleets }
}
