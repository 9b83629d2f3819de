package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// transferTime is how long a commit or a fetch should take. Heartbeats wait behind it, and a
	// server drops a client for which it has queued more than 10 s of the link.
	transferTime = time.Second
	// maxTransferTime bounds what a long round trip makes of that, so that a heartbeat behind a
	// transfer is still in time.
	maxTransferTime = 3 * time.Second
	// measurePause is the least time between two pings for which a transfer's caller waits.
	measurePause = 10 * time.Second
	// firstTransferBytes applies until the link has shown more or less.
	firstTransferBytes = 1 << 20
	minTransferBytes   = 32 << 10
	maxTransferBytes   = 64 << 20
)

// gauge knows how many bytes a link carries in transferTime, or in two round trips if those take
// longer (R4403). The zero value is ready.
//
// A transfer's time includes a round trip and the servers' syncs, so its rate is only a lower
// bound, and a poor one if it is small. So a quick transfer only ever raises the limit. Distance
// then costs nothing: after 1 MiB in 100 ms, the limit is 10 MiB.
type gauge struct {
	limit     atomic.Int64
	roundTrip atomic.Int64 // a time.Duration; 0 until a transfer is slow
	pingedAt  atomic.Pointer[time.Time]
}

// pinger is the part of a nats.Conn that measures a round trip.
type pinger interface {
	FlushWithContext(context.Context) error
	Stats() nats.Statistics
}

func (g *gauge) bytes() int64 {
	if limit := g.limit.Load(); limit != 0 {
		return limit
	}
	return firstTransferBytes
}

// allowedTime returns how long a transfer may take without lowering the limit.
func (g *gauge) allowedTime() time.Duration {
	return min(max(transferTime, 2*time.Duration(g.roundTrip.Load())), maxTransferTime)
}

// noteAnswer takes the time of any answered request. The round trip cannot be longer.
func (g *gauge) noteAnswer(took time.Duration) {
	if known := g.roundTrip.Load(); int64(took) < known {
		g.roundTrip.CompareAndSwap(known, int64(took))
	}
}

// measure precedes note for a complete transfer. If that was slow, it waits for a ping, which
// tells whether a smaller transfer would have been any quicker.
func (g *gauge) measure(ctx context.Context, nc pinger, bytes int, took time.Duration) {
	g.noteAnswer(took)
	if took <= g.allowedTime() || took > maxTransferTime {
		return
	}
	if last := g.pingedAt.Load(); last != nil && time.Since(*last) < measurePause {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxTransferTime)
	defer cancel()
	before := nc.Stats().InBytes
	began := time.Now()
	g.pingedAt.Store(&began)
	if nc.FlushWithContext(ctx) != nil {
		return
	}
	waited := time.Since(began)
	// A pong behind many bytes may have measured a queue, which larger transfers would lengthen.
	if nc.Stats().InBytes-before <= uint64(max(bytes/4, minTransferBytes)) {
		g.roundTrip.Store(int64(min(waited, took)))
	}
}

// note takes a transfer of so many bytes. Of two concurrent calls, either may count.
func (g *gauge) note(bytes int, took time.Duration, isComplete bool) {
	allowed := g.allowedTime()
	shown := int64(min(float64(bytes)*allowed.Seconds()/max(took, time.Microsecond).Seconds(), maxTransferBytes))
	switch {
	case took > allowed:
		g.limit.Store(max(min(shown, g.bytes()), minTransferBytes))
	case isComplete && shown > g.bytes():
		g.limit.Store(shown)
	}
}
