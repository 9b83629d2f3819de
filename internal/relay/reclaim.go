package relay

import (
	"runtime/debug"
	"time"
)

const (
	herdInterval = time.Second
	// Memory is returned to the OS after reclaimConns new connections, once their
	// number changes by at most reclaimCalm per interval. Opening leaves about 0.2
	// KB of garbage in each connection's 1.6 KB.
	reclaimConns = 1000
	reclaimCalm  = 50
)

// reclaim returns memory after bursts of connections, until the relay stops.
func (r *Relay) reclaim() {
	var burst connBurst
	r.host.Every(herdInterval, func() {
		if burst.settled(r.server.Conns()) {
			debug.FreeOSMemory()
		}
	})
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
