package aepserver

import (
	"hash/maphash"
	"net/netip"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

var readerSeed = maphash.MakeSeed()

// replayersOf returns a fleet's own, so that no fleet makes another's be forgotten.
func (s *Surface) replayersOf(f *hub.Fleet) *store.Replayers {
	r, ok := s.replayers.Load(f)
	if !ok {
		r, _ = s.replayers.LoadOrStore(f, new(store.Replayers))
		if f.Erased() { // a late reader must not keep the fleet in memory
			s.replayers.Delete(f)
		}
	}
	return r.(*store.Replayers)
}

// mayBeResent reports whether the reader may have its last event, held at p, from
// another relay, and so may lack the other sessions' events before p. The sign is
// a claimed session that begins here with that event, in mid-sequence: after a
// restart, agents resend their last event to claim their session (R145).
// Emitters count from 0 or 1. With a history, the claim may have been made on
// another node or before this start.
func (s *Surface) mayBeResent(f *hub.Fleet, r *fanout.Resume, p stream.Pos) bool {
	if summary.OriginOf(r.Last.Session).SkipsSeq() { // the relay is its emitter
		return false
	}
	_, claimants := f.Claims.Target(r.Last.Session)
	claimed := claimants > 0 || s.store.Durable()
	return claimed && p > 1 && len(r.Sessions) != 1 && r.Last.After.Seq > 1 && p == f.Buffers.Began(r.Last.Session)
}

func (req *streamRequest) reader(addr netip.Addr) store.Replayer {
	return store.Replayer{Addr: addr, UserAgent: req.userAgent, Filter: maphash.String(readerSeed, req.filter.Canonical())}
}
