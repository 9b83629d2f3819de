package transport

import (
	"strconv"
	"time"
)

const (
	// MaxUnconfirmed is how many pings may be unanswered. With more, the relay stops reading.
	MaxUnconfirmed = 8
	// MaxBatch bounds the events of one batch. Readers drop repeats by remembering recent
	// events, and MaxUnconfirmed full batches, which may all be resent, fit into that
	// memory.
	MaxBatch = 1024

	// firstBytes may be in flight before anything is known about a connection.
	firstBytes = 16 << 10
	// queueTime is how long a question may have to wait behind what is in flight.
	queueTime = time.Second
	// longestRoundTrip bounds what is put down to distance and commits, not to a queue.
	longestRoundTrip = 2 * time.Second
	// batchesPerWindow is below MaxUnconfirmed, so that short batches do not leave the window unused.
	batchesPerWindow = 6
	// sampleTime is the resolution of the recent confirmations, which bounds their list.
	sampleTime = 50 * time.Millisecond
)

// Batch describes the events between two pings. Data is whatever the publisher
// wants to keep about them.
type Batch[T any] struct {
	Ping          int64
	Events, Bytes int
	Sent          time.Time
	Data          T
}

// Window holds the batches of one connection until their pongs come, and bounds them by time:
// it takes as many bytes as were confirmed in the last second and round trip. So it doubles
// with each round trip until the link is full, and then holds a second's worth (R4050).
//
// A publisher calls Add for each event while there is room, and Ping to end a batch.
type Window[T any] struct {
	// Unconfirmed holds the batches that await their pongs, the oldest first. Only
	// their Data may be changed.
	Unconfirmed []Batch[T]

	next  Batch[T] // added, and without a ping so far
	bytes int      // of Unconfirmed and next
	pings int64

	// A rate limit counts events, and delays the pong of a long batch beyond any timeout.
	// So batches are bounded in events too, and start short (R2422).
	maxEvents int
	// spare is added to the recent bytes, so that the window can open. It shrinks on
	// a connection for which firstBytes are too many.
	spare       int
	roundTrip   time.Duration // the shortest seen
	recent      []sample      // the oldest first
	recentBytes int
}

// sample is the bytes that were confirmed at about one time.
type sample struct {
	at    time.Time
	bytes int
}

// NewWindow returns the window of a new connection, whose first batches have up to maxEvents
// events.
func NewWindow[T any](maxEvents int) Window[T] {
	return Window[T]{maxEvents: maxEvents, spare: firstBytes, roundTrip: longestRoundTrip}
}

// Limit returns how many bytes may be in flight. The last event may exceed it.
func (w *Window[T]) Limit() int { return w.spare + w.recentBytes }

// Expire forgets the confirmations that are too old to count. Call it before a run of Adds.
func (w *Window[T]) Expire(now time.Time) {
	for len(w.recent) > 0 && now.Sub(w.recent[0].at) > w.horizon() {
		w.recentBytes -= w.recent[0].bytes
		w.recent = w.recent[1:]
	}
}

func (w *Window[T]) horizon() time.Duration { return queueTime + w.roundTrip }

// HasRoom reports whether another event may be written.
func (w *Window[T]) HasRoom() bool {
	return len(w.Unconfirmed) < MaxUnconfirmed && (w.bytes == 0 || w.bytes < w.Limit())
}

// Add counts an event that is being written.
func (w *Window[T]) Add(bytes int) {
	w.next.Events++
	w.next.Bytes += bytes
	w.bytes += bytes
}

// Unpinged returns the number of events since the last ping.
func (w *Window[T]) Unpinged() int { return w.next.Events }

// NeedsPing reports whether the events since the last ping are a full batch.
func (w *Window[T]) NeedsPing() bool {
	isFull := w.next.Events >= w.maxEvents || w.next.Bytes >= w.Limit()/batchesPerWindow || !w.HasRoom()
	return w.next.Events > 0 && isFull
}

// Ping makes a batch of the events since the last ping, and returns the message that ends it.
func (w *Window[T]) Ping(now time.Time, data T) []byte {
	w.pings++
	f := w.next
	f.Ping = w.pings
	f.Sent = now
	f.Data = data
	w.Unconfirmed = append(w.Unconfirmed, f)
	w.next = Batch[T]{}
	return append(strconv.AppendInt([]byte(`{"type":"ping","t":`), f.Ping, 10), '}')
}

// Confirm removes and returns the oldest batch, if it was written before the ping that
// a pong answers.
func (w *Window[T]) Confirm(ping int64, now time.Time) (f Batch[T], ok bool) {
	if len(w.Unconfirmed) == 0 || w.Unconfirmed[0].Ping > ping || ping > w.pings {
		return f, false
	}
	f = w.Unconfirmed[0]
	w.Unconfirmed[0] = Batch[T]{}
	w.Unconfirmed = w.Unconfirmed[1:]
	w.bytes -= f.Bytes
	if f.Events > 0 {
		w.learn(f, now)
	}
	return f, true
}

// Record counts events that were confirmed without a ping. It is for a publisher whose
// protocol has its own acknowledgements, and which keeps what is in flight within Limit.
func (w *Window[T]) Record(events, bytes int, sent, now time.Time) {
	w.learn(Batch[T]{Events: events, Bytes: bytes, Sent: sent}, now)
}

// learn adapts the window to a confirmation. The number of events for each ping doubles while
// pongs come in time and halves when one is late, so that a publisher advances under any rate limit.
func (w *Window[T]) learn(f Batch[T], now time.Time) {
	took := now.Sub(f.Sent)
	w.roundTrip = min(w.roundTrip, took)
	switch {
	case took > w.horizon()+queueTime:
		w.maxEvents = max(min(w.maxEvents, f.Events)/2, 1)
		w.spare /= 2
	case took <= w.horizon():
		w.maxEvents = min(max(w.maxEvents, 2*f.Events), MaxBatch)
		w.spare = min(w.spare+f.Bytes, firstBytes)
	}
	if len(w.recent) == 0 || now.Sub(w.recent[len(w.recent)-1].at) >= sampleTime {
		w.recent = append(w.recent, sample{at: now})
	}
	w.recent[len(w.recent)-1].bytes += f.Bytes
	w.recentBytes += f.Bytes
	w.Expire(now)
}

// TakeUnconfirmed empties the window and returns its batches, to be sent again. Their
// pongs then confirm nothing.
func (w *Window[T]) TakeUnconfirmed() []Batch[T] {
	batches := w.Unconfirmed
	w.Unconfirmed = nil
	w.next = Batch[T]{}
	w.bytes = 0
	return batches
}
