package relay

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	herdInterval = time.Second
	// Memory is returned to the OS after reclaimConns new connections, once their
	// number changes by at most reclaimCalm per interval. Opening leaves about 0.2
	// KB of garbage in each connection's 1.6 KB.
	reclaimConns = 1000
	reclaimCalm  = 50
	// A large heap needs one new connection for each reclaimHeapBytes. Returning memory
	// takes a whole collection, and a busy relay must then fault its free pages in again.
	// A connection keeps far less than this, so an empty relay's own do not count much.
	reclaimHeapBytes = 64 << 10
)

// reclaim returns memory after bursts of connections, until the relay stops.
func (r *Relay) reclaim() {
	var burst connBurst
	r.host.Every(herdInterval, func() {
		if burst.settled(r.server.Conns(), liveHeapBytes()) {
			debug.FreeOSMemory()
		}
	})
}

// liveHeapBytes returns what the latest collection has kept.
func liveHeapBytes() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

// connBurst detects the end of a burst of new connections. The zero value is
// ready to use.
type connBurst struct{ base, last int64 }

// settled takes the connection count once per interval and reports whether a
// burst has just ended. One that is small beside the live heap counts towards
// the next.
func (h *connBurst) settled(conns, liveBytes int64) bool {
	moved := conns - h.last
	h.last = conns
	h.base = min(h.base, conns)
	isLarge := conns-h.base >= max(reclaimConns, liveBytes/reclaimHeapBytes)
	isCalm := -reclaimCalm <= moved && moved <= reclaimCalm
	if !isLarge || !isCalm {
		return false
	}
	h.base = conns
	return true
}
