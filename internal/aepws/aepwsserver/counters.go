package aepwsserver

import "sync/atomic"

// Reasons for refusing a handshake, the keys of Counters.Refused.
const (
	refusedRequest = iota
	refusedOrigin
	refusedToken
	refusedSubprotocol
	refusedConnections
	refusals
)

var refusalNames = [refusals]string{"request", "origin", "token", "subprotocol", "connections"}

type counts struct {
	connected atomic.Int64
	records   [recordCount]atomic.Int64
	refused   [refusals]atomic.Int64

	published atomic.Int64
	acked     atomic.Int64
	rejected  atomic.Int64
	discarded atomic.Int64
	stalled   atomic.Int64
	held      atomic.Int64
}

// Counters is a snapshot of a Surface's gauges and its totals since the start.
type Counters struct {
	// Gauges.
	Connections int64 // open sockets
	Sessions    int64 // sockets in READY
	Pending     int64 // appends without an answer
	BusyBytes   int64 // bytes waiting for room in the log's queue

	Connected    int64            // sockets opened
	Refused      map[string]int64 // handshakes, by reason
	Records      map[string]int64 // what sessions did and how they ended (B42)
	Published    int64            // events handed to the log
	Acknowledged int64            // acknowledgements sent to publishers (B55)
	Rejected     int64            // events and requests answered with event.rejected
	Discarded    int64            // messages received after their session ended (B41)
	Stalled      int64            // sockets that reached the write timeout
	Held         int64            // times that a socket's input was held

	Deliveries Deliveries
}

// Deliveries has the subscription counters. All but Subscriptions are totals
// since the start.
type Deliveries struct {
	Subscriptions      int64 // now
	Created            int64
	Refused            int64 // subscription requests (B47)
	Delivered          int64 // events, per subscription and attempt
	Replayed           int64 // deliveries in replays (B52)
	Redelivered        int64 // repeated deliveries (B58)
	Dropped            int64 // events that best_effort subscriptions skipped (B60)
	TooSlow            int64 // subscriptions whose next event had left the log (B60)
	Failed             int64 // subscriptions ended because the log failed
	Pages              int64 // read from the log
	LettersSkipped     int64 // dead letters counted but not stored (B58)
	LettersUndelivered int64 // dead letters that a subscription had no room for
}

func (h *hub) deliveries() Deliveries {
	n := &h.counts
	return Deliveries{
		Subscriptions: n.subscriptions.Load(), Created: n.created.Load(), Refused: n.rejected.Load(),
		Delivered: n.delivered.Load(), Replayed: n.replayed.Load(), Redelivered: n.redelivered.Load(),
		Dropped: n.dropped.Load(), TooSlow: n.tooSlow.Load(), Failed: n.failed.Load(), Pages: n.pages.Load(),
		LettersSkipped: n.lettersSkipped.Load(), LettersUndelivered: n.lettersUndelivered.Load(),
	}
}

// Counters returns a snapshot. Its maps always have the same keys.
func (s *Surface) Counters() Counters {
	n := &s.counts
	c := Counters{
		Connections: s.open.Load(), Sessions: int64(s.holders.size()),
		Pending: s.pending.Load(), BusyBytes: s.busy.Load(),
		Connected: n.connected.Load(), Published: n.published.Load(), Acknowledged: n.acked.Load(),
		Rejected: n.rejected.Load(), Discarded: n.discarded.Load(), Stalled: n.stalled.Load(), Held: n.held.Load(),
		Deliveries: s.hub.deliveries(),
		Refused:    make(map[string]int64, refusals), Records: make(map[string]int64, recordCount),
	}
	for i := range n.refused {
		c.Refused[refusalNames[i]] = n.refused[i].Load()
	}
	for i := range n.records {
		c.Records[record(i).String()] = n.records[i].Load()
	}
	return c
}
