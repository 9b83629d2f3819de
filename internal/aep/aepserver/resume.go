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

// replayersOf returns a fleet's store.Replayers. Each fleet has its own, so that one fleet's
// clients cannot evict the records of another's.
func (s *Surface) replayersOf(f *hub.Fleet) *store.Replayers {
	r, ok := s.replayers.Load(f)
	if !ok {
		r, _ = s.replayers.LoadOrStore(f, new(store.Replayers))
		if f.HasLeft() { // a late reader must not keep the fleet in memory
			s.replayers.Delete(f)
		}
	}
	return r.(*store.Replayers)
}

// mayBeResent reports whether a resuming reader may have got its last event from another
// relay, or from before a restart, although this relay has that event at position p. If so,
// the reader may lack the other sessions' events before p.
//
// After a restart, agents resend their last event to claim their session (R145). So the sign
// is a claimed session whose first event here is the reader's last one, with a seq above 1
// (emitters count from 0 or 1). With a history, any session counts as claimed, because the
// claim may have been made on another node or before this start.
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
