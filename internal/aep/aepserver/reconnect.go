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
	// minStreamWait is for an EventSource, which has no back-off: it repeats the last wait
	// for as long as the relay is away.
	minStreamWait = 100 * time.Millisecond
)

// reconnectSchedule gives each client that is sent away the next free time to return (R3306).
// So the wait grows with the crowd, and is 0 for clients that leave one by one. Any goroutine.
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

// lastBlock says why the stream ends and, if its client has asked for a heartbeat, when to
// return. Other clients keep the wait of their first block.
func (st *eventStream) lastBlock(why string) []byte {
	if st.heartbeatMillis == 0 || !endsManyConnections(why) {
		return st.comment(why)
	}
	return st.block(sse.AppendRetryOpen(nil, why, st.s.reconnects.reserveForStream(st.peer.Now())))
}
