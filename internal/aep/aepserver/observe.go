package aepserver

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// The reasons for which the relay disconnects a client. The set is fixed, so that they can be
// labels of a metric.
const (
	reasonHardLimit = "hard-limit"  // its unsent bytes exceed the hard limit (R422)
	reasonOverrun   = "log-overrun" // the log has moved past it (R423)
	reasonStalled   = "stalled"     // took nothing for 90 s (R424)
	reasonPanic     = "internal-error"
	reasonSilent    = "silent"         // nothing heard for 90 s (R331)
	reasonNoHello   = "hello-required" // no hello, or something else first (R306, R308)
	reasonVersion   = "version-unsupported"
	reasonBinary    = "binary-unsupported"
	reasonBigHello  = "hello-too-large"
	reasonOverload  = "overload" // no memory for its input (R46)
	reasonRevoked   = "token-revoked"
	reasonExpired   = "token-expired"
	reasonShutdown  = "shutdown"
	reasonOperator  = serve.ReasonOperator
)

var disconnectReasons = [...]string{
	reasonHardLimit, reasonOverrun, reasonStalled, reasonPanic, reasonSilent, reasonNoHello, reasonVersion, reasonBinary, reasonBigHello, reasonOverload,
	reasonRevoked, reasonExpired, reasonShutdown, reasonOperator,
}

// disconnectCounters counts by reason. Any goroutine.
type disconnectCounters [len(disconnectReasons)]atomic.Int64

func (c *disconnectCounters) add(why string) {
	for i, reason := range disconnectReasons {
		if reason == why {
			c[i].Add(1)
		}
	}
}

func reasonOf(c fanout.DisconnectReason) string {
	switch c {
	case fanout.DisconnectHardLimit:
		return reasonHardLimit
	case fanout.DisconnectOverrun:
		return reasonOverrun
	}
	return reasonPanic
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
		Disconnects: make(map[string]int64, len(disconnectReasons)),
		Exported:    s.exports.Totals(),
	}
	c.Watches, c.Snapshots = s.watches.Counts()
	for _, f := range s.hub.All() {
		c.Claims += f.Claims.Len()
	}
	for i, reason := range disconnectReasons {
		c.Disconnects[reason] = s.disconnects[i].Load()
	}
	return c
}

// Behind sums up a loop's readers that catch up from a cursor. Call it about once a second,
// on that loop.
func (s *Surface) Behind(w *serve.Worker) store.Behind { return s.store.Behind(s.worker(w).Worker) }

// UnusedExports lists the grants whose exports have all been useless. Any goroutine.
func (s *Surface) UnusedExports() []otlpintake.Unused { return s.exports.Unused() }

// noteDisconnect counts a connection that the relay ends, and logs it unless the reason is a
// shutdown. The log line has no query or token (R15).
func (s *Surface) noteDisconnect(p *serve.Peer, kind, why string) {
	p.NoteEnd(why)
	s.disconnects.add(why)
	s.dropped.Add(p.Member().QueuedBytes())
	if why == reasonShutdown {
		return
	}
	skipped, ok := s.lines.Allow(p.Now())
	if !ok {
		return
	}
	s.cfg.Log.Info("connection ended by the relay", "kind", kind, "reason", why, "client", p.ClientAddr().String(),
		"queued_bytes", p.Member().QueuedBytes(), "lines_left_out", skipped)
}

// DroppedBytes returns the total of the bytes that were still unsent when the relay
// disconnected their clients. Any goroutine.
func (s *Surface) DroppedBytes() int64 { return s.dropped.Load() }

// Ready reports whether the loops keep up with ingest. Any goroutine.
func (s *Surface) Ready() bool { return s.store.LoopsKeepUp() }
