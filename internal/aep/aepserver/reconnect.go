package aepserver

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/sse"
)

const (
	// reconnectSlot spreads 10,000 clients over 2 s.
	reconnectSlot    = 200 * time.Microsecond
	maxReconnectWait = 10 * time.Second
	// minStreamWait is the shortest time that an SSE client is told to wait before it
	// reconnects. A browser's EventSource has no back-off: it repeats the last wait for as long
	// as the relay is down.
	minStreamWait = 100 * time.Millisecond
)

// reconnectSchedule spreads out the reconnects of clients that the relay disconnects together.
// Each client gets the next free time slot (R3306). So the wait grows with the number of
// clients, and is 0 for clients that leave one at a time. Any goroutine.
type reconnectSchedule struct {
	mu   sync.Mutex
	next time.Time // guarded by mu
}

// reserve returns how long one more client should wait.
func (r *reconnectSchedule) reserve(now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	wait := max(r.next.Sub(now), 0)
	if wait >= maxReconnectWait { // the others must not all return at the bound
		return rand.N(maxReconnectWait)
	}
	r.next = now.Add(wait + reconnectSlot)
	return wait
}

// reserveForStream is reserve for the field "retry".
func (r *reconnectSchedule) reserveForStream(now time.Time) (millis int) {
	return int((minStreamWait + r.reserve(now)).Milliseconds())
}

// endsManyConnections reports whether the relay ends many connections at once for that reason.
func endsManyConnections(reason string) bool {
	return reason == aep.ReasonShuttingDown || reason == reasonUnready || reason == reasonReset
}

// lastBlock returns the stream's final SSE block, which says why the stream ends. If many
// connections end together and the client has asked for a heartbeat, it also says when to
// reconnect. Other clients keep the retry time from their first block.
func (st *eventStream) lastBlock(why string) []byte {
	if st.heartbeatMillis == 0 || !endsManyConnections(why) {
		return st.comment(why)
	}
	return st.block(sse.AppendRetryOpen(nil, why, st.s.reconnects.reserveForStream(st.peer.Now())))
}
