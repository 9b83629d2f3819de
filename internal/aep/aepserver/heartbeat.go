package aepserver

import (
	"cmp"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/engine/serve"
)

const (
	// pingInterval keeps proxies from closing an idle connection, and lets a client notice a
	// dead one (R274, R330).
	pingInterval = aep.MaxHeartbeat
	// watchPingInterval lets a page notice a silent connection within 15 s (R1129).
	watchPingInterval = 14 * time.Second
)

// All streams share the frames of their heartbeat.
var (
	plainPing   = sse.AppendComment(nil, "ping")
	chunkedPing = http1.AppendChunk(nil, plainPing)
)

// heartbeatOf returns the interval that a request asks for, or 0 (R3303).
func heartbeatOf(h *http1.Head) time.Duration {
	text, _ := http1.QueryValue(h.RawQuery, aep.Heartbeat)
	return aep.ParseHeartbeat(text)
}

// heartbeat returns the interval that the socket's hello asks for, or 0.
func (k *socket) heartbeat() time.Duration {
	if h := k.Greeting.Load(); h != nil {
		return h.Heartbeat
	}
	return 0
}

// pingInterval returns the time between a connection's heartbeats. asked may be 0.
func (w *worker) pingInterval(p *serve.Peer, asked time.Duration) time.Duration {
	interval := cmp.Or(asked, pingInterval)
	if w.watchers[p] != nil {
		return min(interval, watchPingInterval)
	}
	return interval
}

func (k *socket) pingInterval() time.Duration { return k.w.pingInterval(k.peer, k.heartbeat()) }

func (st *eventStream) pingInterval() time.Duration {
	asked := time.Duration(st.heartbeatMillis) * time.Millisecond
	return st.s.worker(st.peer.Worker()).pingInterval(st.peer, asked)
}

// ping sends a heartbeat and schedules the next.
func (st *eventStream) ping() {
	interval := st.pingInterval()
	st.peer.SetHeartbeat(interval)
	if v := st.s.worker(st.peer.Worker()).watchers[st.peer]; v != nil {
		v.FollowOwners()
		v.Ping() // a page cannot see a comment (R1129)
		return
	}
	if st.peer.Chunked() {
		st.peer.Urgent(chunkedPing)
	} else {
		st.peer.Urgent(plainPing)
	}
	// Sending the cursor takes a second write, so it is sent only at the default interval,
	// even if the client has asked for more frequent heartbeats.
	st.pingCount++
	if st.live && st.pingCount >= uint8(pingInterval/interval) {
		st.pingCount = 0
		st.reader.SendPlace()
	}
}
