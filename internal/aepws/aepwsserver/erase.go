package aepwsserver

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// erasures knows up to when each erased fleet's events are hidden. Any goroutine.
type erasures struct {
	mu     sync.Mutex       // nothing is locked under it
	millis map[string]int64 // by fleet; guarded by mu
}

// add reports whether the erasure is new.
func (r *erasures) add(fleet string, at time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.millis[fleet] >= at.UnixMilli() {
		return false
	}
	if r.millis == nil {
		r.millis = map[string]int64{}
	}
	r.millis[fleet] = at.UnixMilli()
	return true
}

// latest returns the time of a fleet's latest erasure, or 0.
func (r *erasures) latest(fleet string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.millis[fleet]
}

// hide marks the events that are erased. Call it after adding them to the tail or the
// cache, so that either this call or a concurrent HideFleet finds them.
func (r *erasures) hide(events ...*entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range events {
		if until, found := r.millis[e.fleet]; found && e.storedAt <= until {
			e.erased.Store(true)
		}
	}
}

// publisher is what the log's goroutine may know of a session in a named fleet.
//
// The log dates an event when it stores it, and an erasure goes by that date. So an event
// that waits across an erasure would become the next owner's (R4422).
type publisher struct {
	// Immutable after construction.
	s        *Surface
	fleet    string
	erasedAt int64 // the fleet's latest erasure when the session opened

	// Atomic.
	grant atomic.Pointer[auth.Grant] // as socket.grant
}

// newPublisher returns nil for the default fleet, which cannot be erased.
func (s *Surface) newPublisher(g *auth.Grant) *publisher {
	fleet := s.scopeOf(g).fleet
	if fleet == "" {
		return nil
	}
	p := &publisher{s: s, fleet: fleet, erasedAt: s.hub.erasures.latest(fleet)}
	p.grant.Store(g)
	return p
}

// isWithdrawn reports whether the session's waiting events must not be stored. A node of a
// cluster may learn of an erasure late, but the revocation that precedes it is in its own file.
func (p *publisher) isWithdrawn() bool {
	isRevoked := errors.Is(p.s.tokens.Ended(p.grant.Load(), time.Time{}), auth.ErrRevoked)
	return isRevoked || p.s.hub.erasures.latest(p.fleet) != p.erasedAt
}

// HideFleet ends a fleet's sockets, and stops delivering what it has stored up to a time,
// even while the log still has that (R3575). It does not block.
func (s *Surface) HideFleet(fleet string, at time.Time) {
	h := s.hub
	if !h.erasures.add(fleet, at) {
		return
	}
	h.hideInTail(h.tail.oldest())
	for _, slot := range h.cache.all() {
		h.erasures.hide(slot.events...)
	}
	if s.open.Load() == 0 {
		return
	}
	end := func(handler serve.StreamHandler) {
		if k, ok := handler.(*socket); ok && k.grant != nil && k.grant.Fleet == fleet {
			k.step(&input{kind: inRevoked, message: "the token's fleet was erased"})
		}
	}
	for _, f := range h.feeds {
		f.w.Loop().PostOrLater(func() { f.w.WalkPeers(end, func() {}) })
	}
}

func (h *hub) hideInTail(from int64) {
	for n, end := from, h.tail.next(); n < end; n++ {
		if e := h.tail.at(n); e != nil && e.fleet != "" {
			h.erasures.hide(e)
		}
	}
}
