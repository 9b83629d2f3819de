package firehose

import (
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// maxHostSeries bounds the values of the label host.
const maxHostSeries = 100

// Off implements surface.Dormant.
func (*Module) Off(*surface.Host) report.Source { return report.Source{Actions: hostActions(nil)} }

// Report implements surface.Surface.
func (r *running) Report() report.Source {
	source := report.Source{Metrics: r.metrics, Load: r.load, Sample: r.sample, Actions: hostActions(r.upstream)}
	if r.upstream != nil {
		source.Tables = []report.Table{{Head: hostTable, Fill: r.fillHosts, Slow: true}}
	}
	return source
}

// Held describes the frames in memory.
type Held struct {
	Frames   int   // in the ring
	Bytes    int64 // of these
	Unsynced int   // frames that wait for the producer's log (F43)
	// LastSeq is the highest number taken, OutdatedSeq the highest that a consumer
	// may have missed.
	LastSeq, OutdatedSeq int64
}

func (r *running) metrics(m *report.Metrics) {
	var n Held
	n.Frames, n.Bytes = r.ring.Held()
	n.Unsynced, _ = r.producer.Held()
	n.LastSeq, n.OutdatedSeq = r.ring.Numbers()
	var up upstream.Stats
	if r.upstream != nil {
		up = r.upstream.Stats()
	}
	Metrics(m, r.Counters(), n, up)
	st := r.store.Stats()
	m.Commits(name, st.Commits, st.CommitTime)
}

// Metrics adds the surface's own metrics.
func Metrics(m *report.Metrics, c firehoseserver.Counters, n Held, up upstream.Stats) {
	tolerated := func(counts map[string]int64) {
		m.Reasons("sluice_firehose_tolerated_total", "Invalid frames from producers and upstream hosts that were not refused or dropped for it. The log names the field.", counts)
	}
	tolerated(c.Tolerated)
	var frames, published int64
	for i, h := range up.Hosts {
		frames, published = frames+h.Frames, published+h.Published
		m.Reasons("sluice_firehose_upstream_dropped_total", "Upstream frames dropped, including unreadable, invalid and oversized ones. old_rev is normal after a reconnect.", h.Dropped)
		m.Reasons("sluice_firehose_upstream_misfits_total", "Commits forwarded although they are inconsistent with their repository's stored state.", h.Mismatches)
		m.Reasons("sluice_firehose_upstream_failures_total", "Upstream connections that failed or were lost.", h.Failures)
		m.Reasons("sluice_firehose_upstream_gaps_total", "Times that consumers were sent OutdatedCursor because a host's frames may be missing: outdated_cursor, no_cursor or future_cursor.", h.Gaps)
		tolerated(h.Tolerated)
		if i < maxHostSeries {
			m.Gauge("sluice_firehose_upstream_connected", "1 while the host is connected, otherwise 0. Reported for the first 100 hosts.", h.Connected, "host", h.Hostname)
			m.Gauge("sluice_firehose_upstream_seq", "The host's last fully processed sequence number, or -1. Reported for the first 100 hosts.", h.LastSeq, "host", h.Hostname)
		}
	}
	m.Reasons("sluice_firehose_refused_total", "Requests refused. The reason publish means that sequence numbers cannot be stored; see the log.", c.Refused)
	m.Counter("sluice_firehose_connected_total", "Consumer connections opened.", c.Connected)
	m.Counter("sluice_firehose_too_slow_total", "Consumers disconnected with ConsumerTooSlow.", c.TooSlow)
	m.Counter("sluice_firehose_future_cursor_total", "Consumers disconnected with FutureCursor. Their cursors may come from another relay.", c.Future)
	m.Counter("sluice_firehose_outdated_cursor_total", "Consumers sent OutdatedCursor as they connected. If it rises without a restart, the replay buffer may be too small.", c.Outdated)
	m.Counter("sluice_firehose_stalled_total", "Consumers disconnected because they read nothing for FIREHOSE_WRITE_TIMEOUT_MS.", c.Stalled)
	m.Counter("sluice_firehose_unanswered_total", "Consumers disconnected because they did not answer pings.", c.Unanswered)
	m.Counter("sluice_firehose_published_total", "Frames accepted over HTTP.", c.Published)

	m.Gauge("sluice_firehose_consumers", "Connected consumers. At FIREHOSE_MAX_CONSUMERS, new ones get 429.", c.Consumers)
	m.Gauge("sluice_firehose_held_frames", "Frames kept for replay. Exceeds FIREHOSE_REPLAY_FRAMES while a slow consumer needs them.", n.Frames)
	m.Gauge("sluice_firehose_held_bytes", "Bytes kept for replay. Exceeds FIREHOSE_REPLAY_BYTES while a slow consumer needs them.", n.Bytes)
	m.Gauge("sluice_firehose_held_commits", "Frames of any kind waiting for the producer's POST /firehose/synced.", n.Unsynced)
	m.Gauge("sluice_firehose_last_seq", "Highest sequence number assigned.", n.LastSeq)
	m.Gauge("sluice_firehose_outdated_seq", "Highest sequence number that cannot be replayed. Consumers can resume from here on.", n.OutdatedSeq)

	m.Counter("sluice_firehose_upstream_frames_total", "Frames read from upstream hosts.", frames)
	m.Counter("sluice_firehose_upstream_published_total", "Upstream frames published.", published)
	m.Counter("sluice_firehose_upstream_publish_failures_total", "Failed attempts to publish an upstream frame. The relay retries; check the disk.", up.PublishFailures)
	m.Counter("sluice_firehose_upstream_writes_total", "Saves of upstream cursors and repository state.", up.Writes)
	m.Counter("sluice_firehose_upstream_write_failures_total", "Failed saves of upstream cursors and repository state. The relay retries; check the disk.", up.WriteFailures)
}

func (r *running) load(w *serve.Worker) report.Load {
	frames, laggards := r.Load(w.Loop().ID)
	l := report.LoadOf(laggards)
	l.Deliveries = frames
	return l
}

func (r *running) sample(s *report.Sampler, loops *report.Load) {
	c := r.Counters()
	s.Rate(report.PlotEvents, name, name, int64(r.ring.Next()))
	s.Rate(report.PlotDeliveries, name, name, loops.Deliveries)
	s.Put(report.PlotConns, name, name, float64(c.Consumers), 0)
	s.Lag(name, loops)
	s.NoteLag(name, loops)
	s.NoteDisconnects(name, "too slow", c.TooSlow+c.Stalled)
	_, used := r.ring.Held()
	// The ring doubles for consumers that are behind (F31).
	s.Holder(report.PlotMemory, name, "firehose frames", used, 2*r.cfg.ReplayBytes)
	_, used = r.producer.Held()
	s.Holder(report.PlotMemory, "firehose_held", "unreleased firehose commits", used, r.cfg.ReplayBytes)
	s.Store(name, report.StoreLoad(r.store.TakeLoad()))
}
