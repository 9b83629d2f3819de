package relay

import (
	"context"
	"errors"
	"os"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
)

// maxSlowest bounds the slowest consumers reported.
const maxSlowest = 50

// loopReport is one loop's part of a snapshot.
type loopReport struct {
	stats   admin.LoopStats
	fanout  fanout.Stats
	serve   serve.Stats
	sent    int64
	unsent  admin.Histogram
	lag     admin.Histogram
	slowest []admin.Consumer
}

// Snapshot implements admin.Source.
func (r *Relay) Snapshot(ctx context.Context) (*admin.Snapshot, error) {
	if !r.listening.Load() {
		return r.base(), nil // the loops are not running yet
	}
	reports := make(chan *loopReport, len(r.workers))
	for _, w := range r.workers {
		if err := w.Loop().Post(func() { reports <- report(w, r.server.Usage(w.Loop().ID)) }); err != nil {
			return nil, err
		}
	}
	s := r.base()
	for range r.workers {
		select {
		case rep := <-reports:
			if err := addReport(s, rep); err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s, nil
}

// report gathers one loop's numbers. Loop only.
func report(w *serve.Worker, usage netloop.Usage) *loopReport {
	l, set := w.Loop(), w.Set()
	r := &loopReport{
		fanout: set.Stats(), serve: w.Stats(), sent: usage.SentBytes,
		unsent: admin.NewHistogram(admin.UnsentBounds), lag: admin.NewHistogram(admin.LagBounds),
	}
	stats := l.Stats()
	r.stats = admin.LoopStats{
		ID: l.ID, Turns: stats.Turns, Wakes: stats.Wakes, Busy: usage.Busy,
		Panics: l.Panics(), LastTurn: l.LastTurn(), PassSeconds: passSeconds(set.PassDurations()),
		DeliverySeconds: passSeconds(set.Delays()),
		Conns:           w.Conns(), Members: set.Members(), Groups: set.Groups(),
	}
	slowest := w.EachConsumer(maxSlowest, func(s fanout.State) {
		r.unsent.Observe(float64(s.QueuedBytes))
		r.lag.Observe(float64(s.LagEvents))
	})
	for i := range slowest {
		r.slowest = append(r.slowest, consumerRow(&slowest[i]))
	}
	return r
}

// consumerRow describes a consumer for the admin listener. Loop only.
func consumerRow(c *serve.Consumer) admin.Consumer {
	row := admin.Consumer{
		Remote: c.Remote.String(), Kind: "sse", Filters: c.Filters,
		LagEvents: c.LagEvents, QueuedBytes: c.QueuedBytes, UnackedBytes: c.UnackedBytes,
		Shed: c.ShedEvents, Age: c.Age, Stalled: c.Stalled,
	}
	if c.WebSocket {
		row.Kind = "websocket"
	}
	if h, ok := c.Handler.(serve.IdentityHandler); ok {
		who := h.Identity()
		row.Grant, row.Fleet = who.Grant, who.Fleet
	}
	return row
}

func passSeconds(d fanout.Durations) admin.Histogram {
	h := admin.Histogram{Sum: d.Sum.Seconds()}
	for _, b := range fanout.PassBounds {
		h.Bounds = append(h.Bounds, b.Seconds())
	}
	for _, n := range d.Counts {
		h.Counts = append(h.Counts, uint64(n))
	}
	return h
}

// base returns the part of a snapshot that needs no loop.
func (r *Relay) base() *admin.Snapshot {
	counts, counters := r.surface.Counts(), r.surface.Counters()
	refused, limits := r.server.Refused(), r.server.Limits()
	sessions, events, bytes := r.surface.Buffered()
	return &admin.Snapshot{
		EventsIn:      counters.EventsIn,
		EventsRefused: counters.EventsRefused,
		Cuts:          counters.Cuts,
		Grants:        r.auth.Counts(),
		Responses:     r.responses(),
		Timeouts:      map[string]int64{},
		Disconnects:   map[string]int64{},
		Refusals: map[string]int64{
			"cap": refused.Cap, "descriptors": refused.Descriptors, "failed": refused.Failed,
			"accept_errors": refused.AcceptErrors, "rate": counters.RateRefused, "per_address": 0,
		},
		Sessions:         sessions,
		SessionLimit:     r.surface.SessionLimit(),
		SessionsEvicted:  counters.SessionsEvicted,
		SessionsReturned: counters.SessionsReturned,
		EventsTrimmed:    counters.EventsTrimmed,
		IDConflicts:      counters.IDConflicts,
		BufferedEvents:   events,
		BufferedBytes:    bytes,
		BufferLimit:      r.surface.BufferLimit(),
		WindowBytes:      r.events.HeldBytes(),
		WindowLimit:      windowBytes,
		Commits:          r.commitStats(),
		LogPosition:      uint64(r.events.Next()),
		Connections:      r.server.Conns(),
		Streams:          counts.Streams,
		Sockets:          counts.Connections,
		Subscriptions:    counts.Subscribers,
		Claims:           counters.Claims,
		HeldBytes:        r.budget.UsedBytes(),
		HeldLimit:        heldBytes,
		Descriptors: admin.Descriptors{
			Open: openDescriptors(), Limit: limits.Descriptors, Reserve: limits.Reserve, Conns: limits.Conns,
		},
		Unsent: admin.NewHistogram(admin.UnsentBounds),
		Lag:    admin.NewHistogram(admin.LagBounds),
		Sync:   r.syncStats(), Firehose: r.firehoseStats(), AEPWS: r.aepwsStats(),
		History: r.historyStats(), Cluster: r.clusterStats(),
	}
}

func (r *Relay) commitStats() map[string]admin.CommitStats {
	stores := map[string]admin.CommitStats{}
	if r.sync != nil {
		s := r.syncStore.Stats()
		stores["sync"] = admin.CommitStats{Count: int64(s.Groups), Time: s.CommitTime}
	}
	if r.aepws != nil {
		s := r.aepws.log.Stats()
		stores["aepws"] = admin.CommitStats{Count: int64(s.Groups), Time: s.CommitTime}
	}
	if r.firehose != nil {
		s := r.firehose.store.Stats()
		stores["firehose"] = admin.CommitStats{Count: int64(s.Commits), Time: s.CommitTime}
	}
	if h := r.history.Load(); h != nil {
		s := h.journal.Stats()
		stores["history"] = admin.CommitStats{Count: s.Batches, Time: s.CommitTime}
	}
	return stores
}

// openDescriptors counts the descriptors in use, or returns 0 if it cannot.
func openDescriptors() int {
	dir, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return 0
	}
	return len(names) - 1 // dir itself
}

func addReport(s *admin.Snapshot, r *loopReport) error {
	s.Loops = append(s.Loops, r.stats)
	s.Deliveries += r.fanout.Deliveries
	s.DeliveredBytes += r.fanout.Bytes
	s.SavedSentBytes += r.fanout.SavedBytes + r.serve.SavedSentBytes
	s.SavedReceivedBytes += r.serve.SavedReceivedBytes
	s.SentBytes += r.sent
	s.Writes += r.fanout.Writes
	s.ShortWrites += r.fanout.ShortWrite
	s.Shed += r.fanout.Shed
	s.Gaps += r.fanout.Gaps
	s.Passes += r.fanout.Passes
	s.Requests += r.serve.Requests
	s.Upgrades += r.serve.Upgrades
	s.BadRequests += r.serve.Refused
	s.Timeouts["head"] += r.serve.HeadTimeouts
	s.Timeouts["body"] += r.serve.BodyTimeouts
	s.Timeouts["idle"] += r.serve.IdleTimeouts
	s.Timeouts["stalled"] += r.serve.Stalled
	s.Disconnects["held-input"] += r.serve.OverLimit
	s.Disconnects["websocket-protocol"] += r.serve.ProtocolErrors
	s.Refusals["per_address"] += r.serve.PerAddress
	s.Slowest = append(s.Slowest, r.slowest...)
	return errors.Join(s.Unsent.Merge(r.unsent), s.Lag.Merge(r.lag))
}
