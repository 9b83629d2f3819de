package admin

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

// Source is the relay as this package sees it. Its methods may be called by
// any goroutine, several at once.
type Source interface {
	// Snapshot gathers the current numbers. It may wait for the loops, but returns
	// ctx.Err() promptly when ctx ends, which is within two seconds. The caller
	// owns the snapshot and everything it points to.
	Snapshot(ctx context.Context) (*Snapshot, error)

	// Ready returns nil when the relay may be sent traffic, else an error
	// whose text is the reason. It does not block.
	Ready() error
}

// Snapshot holds the relay's numbers at one moment. Counters count from the
// start of the process and never go down; the sums of loops include what
// closed connections did. The zero value is that of a relay that did nothing.
//
// Map keys are reasons: a fixed set of short names made of lower-case letters,
// digits, "-" and "_". A source includes those with a count of 0, so that rates
// cover the first occurrence.
type Snapshot struct {
	// Loops has one element per loop, with distinct IDs.
	Loops []LoopStats

	// Counters of delivery.
	Deliveries         int64 // frames of events handed to a connection
	DeliveredBytes     int64 // bytes of these
	SentBytes          int64 // all bytes written to clients, on every surface
	SavedSentBytes     int64 // by compression
	SavedReceivedBytes int64 // by compression
	Writes             int64 // batches written to a socket
	ShortWrites        int64 // of these, taken only in part by the kernel
	Shed               int64 // events left out for a slow consumer (R420)
	Gaps               int64 // gaps reported to consumers (R166, R423)
	Passes             int64 // passes over new entries of the log

	// Counters of ingest.
	EventsIn      int64 // events admitted
	EventsRefused int64 // events refused by validation or authorisation

	// Counters of the HTTP side.
	Requests    int64 // requests read
	Upgrades    int64 // of these, upgraded to a WebSocket
	BadRequests int64 // inputs that were not valid HTTP
	Responses   map[Response]int64

	// Counters by reason.
	Cuts        map[string]int64 // consumers cut off by the relay (R422 to R424)
	Disconnects map[string]int64 // connections that ended, excluding cuts and timeouts
	Timeouts    map[string]int64 // connections ended for taking too long
	// Refusals counts connections and requests refused before they were
	// served: cap, descriptors, per_address, rate, failed, accept_errors.
	Refusals map[string]int64

	// Counters of the buffers.
	SessionsEvicted  int64 // sessions evicted to make room for another
	SessionsReturned int64 // of these, written again
	EventsTrimmed    int64 // events dropped from replay for the byte limit
	IDConflicts      int64 // events that reused an id with other content

	// State of the buffers now, summed over the fleets.
	SessionLimit   int    // most session buffers at once
	Sessions       int    // session buffers held
	BufferedEvents int64  // events in them
	BufferedBytes  int64  // bytes of these events
	BufferLimit    int64  // bound of BufferedBytes
	WindowBytes    int64  // bytes of the live window
	WindowLimit    int64  // their bound
	LogPosition    uint64 // position that the next entry of the log gets

	// State of the connections now.
	Connections   int64 // open client connections
	Streams       int64 // of these, live SSE streams
	Sockets       int64 // of these, WebSockets
	Subscriptions int64 // of streams and sockets together
	Claims        int64 // sessions claimed by a socket

	// HeldBytes is the input held for requests that are not complete or wait
	// for room, HeldLimit its bound (R46). Both in bytes.
	HeldBytes int64
	HeldLimit int64

	Descriptors Descriptors

	// Unsent and Lag have one observation per current consumer: its backlog in
	// bytes and in events.
	Unsent Histogram
	Lag    Histogram

	// Grants has one element per fleet and name. Package auth bounds their number.
	Grants []auth.GrantCounts

	// Commits has an element for each store in use: sync, aepws, firehose, history.
	Commits map[string]CommitStats

	// History is nil without a durable log, Cluster outside a cluster.
	History *HistoryStats
	Cluster *ClusterStats

	// Sync has the numbers of the sync relay, nil when it is off.
	Sync *SyncStats
	// AEPWS has the numbers of the aepws surface, nil when it is off.
	AEPWS *AEPWSStats
	// Firehose has the numbers of the atproto firehose, nil when it is off.
	Firehose *FirehoseStats

	// Slowest lists the consumers with the largest backlogs, in any order. The
	// source bounds the list; at most 100 are shown.
	Slowest []Consumer
}

// LoopStats are the numbers of one event loop.
type LoopStats struct {
	ID       int           // from 0, below the number of loops
	Turns    int64         // counter
	Wakes    int64         // counter: turns asked for from outside the loop
	Busy     time.Duration // counter: time spent on turns, reads, new connections and closes
	Panics   int64         // counter: panics that were contained
	LastTurn time.Time     // when it turned last; zero for never

	// PassSeconds has the duration of each fan-out pass since the start.
	PassSeconds Histogram
	// DeliverySeconds has the age of each pass's oldest event at its last write.
	DeliverySeconds Histogram

	Conns   int64 // connections now
	Members int   // connections with a subscription now
	Groups  int   // groups of equal listeners now
}

// CommitStats counts a store's commits and their total duration.
type CommitStats struct {
	Count int64
	Time  time.Duration
}

// Descriptors counts the process's file descriptors.
type Descriptors struct {
	Open    int // in use now
	Limit   int // RLIMIT_NOFILE, soft
	Reserve int // reserved for uses other than client connections
	Conns   int // most client connections at once
}

// Consumer is one SSE stream or WebSocket with a subscription.
type Consumer struct {
	Remote string // address of the client, host:port
	Kind   string // "sse" or "websocket"
	// Grant and Fleet are "" on a surface without grants. Fleet is "*" for all.
	Grant, Fleet string

	// Filters are the subscriptions' filters as the client wrote them; "" matches
	// everything. They never contain a whole query (R15).
	Filters []string

	LagEvents    int64 // events that wait for it in the relay
	QueuedBytes  int64 // bytes that wait for it in the relay: unsent
	UnackedBytes int64 // bytes that the kernel holds for it
	Shed         int64 // events shed since the last report to it (R424a)

	Age     time.Duration // since the connection was accepted
	Stalled time.Duration // time without write progress; 0 if not stalled
}
