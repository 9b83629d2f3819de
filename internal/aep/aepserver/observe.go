package aepserver

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// Reasons for which the relay ends a consumer: a fixed set, so that they can be
// labels.
const (
	cutHard     = "hard-limit"  // owes more than the hard limit (R422)
	cutOverrun  = "log-overrun" // the log has moved past it (R423)
	cutStalled  = "stalled"     // took nothing for 90 s (R424)
	cutPanic    = "internal-error"
	cutSilent   = "silent"         // nothing heard for 90 s (R331)
	cutNoHello  = "hello-required" // no hello, or something else first (R306, R308)
	cutVersion  = "version-unsupported"
	cutBinary   = "binary-unsupported"
	cutBigHello = "hello-too-large"
	cutOverload = "overload" // no memory for its input (R46)
	cutRevoked  = "token-revoked"
	cutExpired  = "token-expired"
	cutShutdown = "shutdown"
	cutOperator = serve.ReasonOperator
)

var cutReasons = [...]string{
	cutHard, cutOverrun, cutStalled, cutPanic, cutSilent, cutNoHello, cutVersion, cutBinary, cutBigHello, cutOverload,
	cutRevoked, cutExpired, cutShutdown, cutOperator,
}

// cutCounters counts by reason. Any goroutine.
type cutCounters [len(cutReasons)]atomic.Int64

func (c *cutCounters) add(why string) {
	for i, reason := range cutReasons {
		if reason == why {
			c[i].Add(1)
		}
	}
}

func reasonOf(c fanout.Cut) string {
	switch c {
	case fanout.CutHard:
		return cutHard
	case fanout.CutOverrun:
		return cutOverrun
	}
	return cutPanic
}

// Counters are what the surface has counted since it was made.
type Counters struct {
	hub.Counters
	store.Traffic
	Disconnects map[string]int64 // has an entry for every reason
	Claims      int64            // gauge
	Watches     int64            // gauge
	Snapshots   int64            // sent to watches
	Exported    otlpintake.Counts
}

// Counters returns the current values. Any goroutine.
func (s *Surface) Counters() Counters {
	c := Counters{
		Counters:    s.hub.Counters(),
		Traffic:     s.store.Traffic(),
		Disconnects: make(map[string]int64, len(cutReasons)),
		Exported:    s.exports.Totals(),
	}
	c.Watches, c.Snapshots = s.watches.Counts()
	for _, f := range s.hub.All() {
		c.Claims += f.Claims.Len()
	}
	for i, reason := range cutReasons {
		c.Disconnects[reason] = s.cuts[i].Load()
	}
	return c
}

// Behind sums up a loop's readers that catch up from a cursor. Call it about once a second,
// on that loop.
func (s *Surface) Behind(w *serve.Worker) store.Behind { return s.store.Behind(s.worker(w).Worker) }

// UnusedExports lists the grants whose exports have all been useless. Any goroutine.
func (s *Surface) UnusedExports() []otlpintake.Unused { return s.exports.Unused() }

// cut counts a connection that the relay ends, and logs it unless the reason is
// a shutdown. The line has no query or token (R15).
func (s *Surface) cut(p *serve.Peer, kind, why string) {
	p.NoteEnd(why)
	s.cuts.add(why)
	s.dropped.Add(p.Member().QueuedBytes())
	if why == cutShutdown {
		return
	}
	skipped, ok := s.lines.Allow(p.Now())
	if !ok {
		return
	}
	s.cfg.Log.Info("connection ended by the relay", "kind", kind, "reason", why, "client", p.ClientAddr().String(),
		"queued_bytes", p.Member().QueuedBytes(), "lines_left_out", skipped)
}

// DroppedBytes returns how many bytes were owed to connections when they were
// ended. Any goroutine.
func (s *Surface) DroppedBytes() int64 { return s.dropped.Load() }

// Ready reports whether ingest would succeed now: the log has room. Any
// goroutine.
func (s *Surface) Ready() bool { return s.store.HasRoom() }
