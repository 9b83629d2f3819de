package relay

import (
	"runtime/debug"
	"time"
)

const (
	herdInterval    = time.Second
	reclaimInterval = 5 * time.Second
	// reclaimBytes is how much must be dropped before memory is explicitly
	// returned to the OS. Otherwise a relay that goes idle after disconnecting
	// many slow consumers keeps 1.2 GB until the periodic collection two minutes
	// later.
	reclaimBytes = 64 << 20
	// Memory is also returned after reclaimConns new connections, once their
	// number changes by at most reclaimCalm per interval. Opening leaves about 0.2
	// KB of garbage in each connection's 1.6 KB.
	reclaimConns = 1000
	reclaimCalm  = 50
)

// reclaim returns memory after mass disconnects and connection bursts, until
// the relay stops.
func (r *Relay) reclaim() {
	cuts, herds := time.NewTicker(reclaimInterval), time.NewTicker(herdInterval)
	defer cuts.Stop()
	defer herds.Stop()
	var seen int64
	var h connBurst
	for {
		select {
		case <-cuts.C:
			if now := r.surface.DroppedBytes(); now-seen >= reclaimBytes {
				seen = now
				debug.FreeOSMemory()
			}
		case <-herds.C:
			if h.settled(r.server.Conns()) {
				debug.FreeOSMemory()
			}
		case <-r.served:
			return
		}
	}
}

// connBurst detects the end of a burst of new connections. The zero value is
// ready to use.
type connBurst struct{ base, last int64 }

// settled takes the connection count once per interval and reports whether a
// burst has just ended.
func (h *connBurst) settled(conns int64) bool {
	moved := conns - h.last
	h.last = conns
	h.base = min(h.base, conns)
	if conns-h.base < reclaimConns || moved > reclaimCalm || moved < -reclaimCalm {
		return false
	}
	h.base = conns
	return true
}
