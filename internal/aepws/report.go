package aepws

import (
	"cmp"
	"context"
	"strconv"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// Report implements surface.Surface.
func (r *running) Report() report.Source {
	return report.Source{
		Metrics: func(m *report.Metrics) {
			st := r.log.Stats()
			Metrics(m, r.Counters(), st)
			m.Commits(name, st.Groups, st.CommitTime)
		},
		Load:   func(w *serve.Worker) report.Load { return report.LoadOf(r.SlowConsumers(w.Loop().ID)) },
		Sample: r.sample,
		Tables: []report.Table{{Head: letterTable, Fill: r.fillLetters, Slow: true}},
	}
}

// Metrics adds the surface's own metrics.
func Metrics(m *report.Metrics, c aepwsserver.Counters, st aepwsstore.Stats) {
	d := &c.Deliveries
	m.Reasons("sluice_aepws_refused_total", "Handshakes refused, for example for their token or origin.", c.Refused)
	m.Reasons("sluice_aepws_sessions_total", "Session lifecycle events: opened, or how a session ended. pong_timeout and lost point to the network; for internal_fault, see the log.", c.Records)
	m.Counter("sluice_aepws_connected_total", "Connections opened.", c.Connected)
	m.Counter("sluice_aepws_published_total", "Events submitted to the event log.", c.Published)
	m.Counter("sluice_aepws_acknowledged_total", "Events acknowledged to their publishers.", c.Acknowledged)
	m.Counter("sluice_aepws_rejected_total", "Events and requests answered with event.rejected. A rise points to a faulty client.", c.Rejected)
	m.Counter("sluice_aepws_discarded_total", "Messages discarded because their session had ended.", c.Discarded)
	m.Counter("sluice_aepws_stalled_total", "Connections closed because they read nothing for 10 s.", c.Stalled)
	m.Counter("sluice_aepws_held_total", "Times that reading from a connection was paused.", c.Held)
	m.Counter("sluice_aepws_events_total", "New events stored.", st.Events)
	m.Counter("sluice_aepws_event_bytes_total", "Bytes of new events stored.", st.EventBytes)
	m.Counter("sluice_aepws_duplicates_total", "Published events that were already stored. This is normal after reconnects.", st.Duplicates)
	m.Counter("sluice_aepws_conflicts_total", "Events refused because a different event has the same id.", st.Conflicts)
	m.Counter("sluice_aepws_commits_total", "Database commits.", st.Groups)
	m.Counter("sluice_aepws_commit_requests_total", "Write requests committed. Several can share a commit.", st.Requests)
	m.Counter("sluice_aepws_commit_seconds_total", "Time spent in commits.", st.CommitTime)
	m.Gauge("sluice_aepws_commit_longest_seconds", "Longest commit since the start.", st.MaxCommit)
	m.Counter("sluice_aepws_evicted_total", "Events deleted by the retention limits.", st.Evicted)
	m.Counter("sluice_aepws_dead_letters_total", "Dead letters stored.", st.DeadLetters)
	m.Counter("sluice_aepws_busy_total", "Times that the write queue was full.", st.Busy)
	m.Counter("sluice_aepws_failed_total", "Requests that failed with a disk or database error.", st.Failed)

	m.Counter("sluice_aepws_subscriptions_total", "Subscriptions that were created.", d.Created)
	m.Counter("sluice_aepws_deliveries_total", "Events sent to subscriptions, including replays and redeliveries.", d.Delivered)
	m.Counter("sluice_aepws_replayed_total", "Events sent in replays.", d.Replayed)
	m.Counter("sluice_aepws_redelivered_total", "Events sent again because they were not acknowledged.", d.Redelivered)
	m.Counter("sluice_aepws_dropped_total", "Events dropped for slow best_effort subscriptions.", d.Dropped)
	m.Counter("sluice_aepws_too_slow_total", "Subscriptions that fell so far behind that their next event was already deleted.", d.TooSlow)
	m.Counter("sluice_aepws_log_failed_total", "Subscriptions ended because the log could not be read.", d.Failed)
	m.Counter("sluice_aepws_pages_total", "Pages read from disk, for replays and for subscriptions that have fallen behind the events in memory.", d.Pages)
	m.Counter("sluice_aepws_dead_letters_unmade_total", "Failed deliveries for which no dead letter was stored.", d.LettersSkipped)
	m.Counter("sluice_aepws_dead_letters_unheard_total", "Dead letters not delivered because the subscription's queue was full.", d.LettersUndelivered)

	m.Gauge("sluice_aepws_subscriptions", "Active subscriptions.", d.Subscriptions)
	m.Gauge("sluice_aepws_connections", "Open connections. At AEPWS_MAX_CONNECTIONS, new ones get 503.", c.Connections)
	m.Gauge("sluice_aepws_sessions", "Sessions that are ready.", c.Sessions)
	m.Gauge("sluice_aepws_pending_appends", "Events waiting to be stored.", c.Pending)
	m.Gauge("sluice_aepws_busy_bytes", "Bytes of events waiting for room in the write queue.", c.BusyBytes)
	m.Gauge("sluice_aepws_queued_writes", "Write requests waiting for a commit.", st.QueueCount)
	m.Gauge("sluice_aepws_queued_bytes", "Bytes waiting for a commit.", st.QueueBytes)
	m.Gauge("sluice_aepws_kept_events", "Events kept for replay.", st.Log.Events)
	m.Gauge("sluice_aepws_kept_bytes", "Bytes of the events kept.", st.Log.Bytes)
	m.Gauge("sluice_aepws_file_bytes", "Size of the database.", st.FileBytes)
	m.Gauge("sluice_aepws_wal_bytes", "Size of the write-ahead log. If it only grows, a reader is blocking checkpoints.", st.WALBytes)
	m.Gauge("sluice_aepws_last_seq", "Highest sequence number assigned.", st.Log.Newest)
	m.Gauge("sluice_aepws_evicted_seq", "Highest sequence number deleted. Subscribers can resume from here on.", st.Log.Evicted)
}

func (r *running) sample(s *report.Sampler, loops *report.Load) {
	c, load := r.Counters(), r.log.TakeLoad()
	s.Rate(report.PlotEvents, name, name, int64(load.Events))
	s.Rate(report.PlotDeliveries, name, name, c.Deliveries.Delivered)
	s.Put(report.PlotConns, name, name, float64(c.Connections), 0)
	s.Lag(name, loops)
	s.NoteLag(name, loops)
	s.NoteDisconnects(name, "too slow", c.Deliveries.TooSlow+c.Stalled)
	used, limit := r.TailBytes()
	s.Holder(report.PlotMemory, name, "aepws window", used, limit)
	s.Store(name, report.StoreLoad(load))
	used, limit = r.BusyBytes()
	s.Holder(report.PlotQueues, "aepws_overflow", "aepws overflow", used, limit)
}

var letterTable = adminapi.Table{
	ID: "dead-letters", Surface: name, Title: "Dead letters", Note: "The latest events that an aepws subscriber never acknowledged.",
	Columns: []adminapi.Column{
		{ID: "stored", Label: "Stored", Unit: adminapi.Time},
		{ID: "event", Label: "Event", Unit: adminapi.Text},
		{ID: "subscription", Label: "Subscription", Unit: adminapi.Text},
		{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
		{ID: "tenant", Label: "Tenant", Unit: adminapi.Text},
	},
}

func (r *running) fillLetters(_ context.Context, t *adminapi.Table, _ string) error {
	letters, err := r.log.DeadLetterHeads(report.TopRows)
	t.Total = max(len(letters), int(r.log.Stats().Dead))
	for _, l := range letters {
		t.Rows = append(t.Rows, adminapi.Row{Key: strconv.FormatInt(l.Number, 10), Cells: []any{
			report.TimeCell(l.StoredAt), report.TextCell(l.Original), report.TextCell(l.Subscription), cmp.Or(l.Fleet, auth.DefaultFleet), report.TextCell(l.Tenant),
		}})
	}
	return err
}
