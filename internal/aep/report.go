package aep

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/aep/push"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// buffersStep is the least growth of the buffers that is worth a moment.
const buffersStep = 4 << 20

// catchUpStep is the least growth of the readers that catch up that is worth a moment.
const catchUpStep = 100

// heldNow is the time within which holds count as equally recent, so that rows keep still.
const heldNow = 10 * time.Second

// Report implements surface.Surface.
func (r *running) Report() report.Source {
	source := report.Source{
		Metrics: r.metrics, Load: r.load, Sample: r.sample, Refusals: r.Refusals(),
		Tables: []report.Table{
			{Head: sessionTable, Fill: r.fillSessions, PerFleet: true},
			{Head: holdTable, Fill: r.fillHolds, PerFleet: true},
			{Head: unusedTable, Fill: r.fillUnused, PerFleet: true},
		},
		Pages: []report.Page{{Path: "/nodes", About: "the nodes of the cluster", Text: r.nodesPage}},
	}
	if r.cfg.Cluster.Enabled() {
		source.Tables = append(source.Tables, report.Table{Head: nodeTable(nil), Fill: func(_ context.Context, t *adminapi.Table, _ string) error {
			*t = nodeTable(r.nodes().List()) // tables are read only after the join
			return nil
		}})
	}
	return source
}

// Usage is what all fleets hold now, and its limits.
type Usage struct {
	listing.Counts
	SessionLimit                               int
	BufferedEvents, BufferedBytes, BufferLimit int64
	PackedBytes                                int64
	IndexBytes                                 int64
	Holds                                      []hub.Hold
	CatchUp                                    report.CatchUp
	Places                                     hub.Places
}

func (r *running) metrics(m *report.Metrics) {
	u := Usage{Counts: r.Counts(), SessionLimit: r.SessionLimit(), BufferLimit: r.BufferLimit(), Holds: r.Hub().Holds()}
	_, u.BufferedEvents, u.BufferedBytes = r.Buffered()
	u.Sessions = r.OrdinarySessions()
	u.PackedBytes = r.Hub().PackedBytes()
	u.Places = r.Hub().Places()
	h := r.history.Load()
	u.IndexBytes = r.SummaryBytes()
	if h != nil {
		u.IndexBytes += h.journal.IndexBytes()
	}
	if c := r.catchUp.Load(); c != nil {
		u.CatchUp = *c
	}
	Metrics(m, r.Counters(), u)
	PushMetrics(m, r.push.Counters())
	if h != nil {
		st := h.journal.Stats()
		HistoryMetrics(m, st, h.journal.State())
		CacheMetrics(m, h.journal.CacheStats())
		set := r.Hub().Summaries
		SummaryMetrics(m, set.Reloaded(), math.Float64frombits(r.reloadRatio.Load()), set.IsMemoryBound())
		KeptMetrics(m, r.KeptStats())
		m.Commits("history", st.Batches, st.CommitTime)
		IngestMetrics(m, r.IngestState(), r.logResource())
	}
	if h != nil && h.store != nil {
		WALMetrics(m, h.store.WAL())
	}
	if nodes := r.nodes(); nodes != nil {
		ClusterMetrics(m, len(nodes.List()), r.Hub().UnlimitedFleets(), min(nodes.Silence(), time.Since(r.host.Started)))
		BucketMetrics(m, h.journal.Stats(), h.cluster.LacksReplicas())
		NATSMetrics(m, h.cluster.Outdated(), h.cluster.LacksSubscriptions())
	}
}

// Metrics adds the surface's own metrics.
func Metrics(m *report.Metrics, c aepserver.Counters, u Usage) {
	m.Refusals(map[string]int64{"rate": c.RateRefused})
	m.Counter("sluice_cursor_gaps_total", "Gap notices sent to consumers that read with a cursor.", c.CursorGaps)
	m.Counter("sluice_cursor_pages_total", "Pages read from the history for consumers that are behind the live window.", c.PagesRead)
	m.Reasons("sluice_cuts_total", "Consumers that the relay disconnected.", c.Disconnects)
	m.Counter("sluice_ingested_events_total", "Events accepted.", c.EventsIn)
	m.Counter("sluice_refused_events_total", "Events refused as invalid or unauthorised, or for exceeding AEP_MAX_BATCH. A refused batch counts once.", c.EventsRefused)
	const records = "OpenTelemetry records "
	m.Counter("sluice_otlp_mapped_records_total", records+"stored as events.", c.Exported.Mapped)
	m.Counter("sluice_otlp_dropped_records_total", records+"that say nothing about an agent's session. Most spans are.", c.Exported.Dropped)
	m.Counter("sluice_otlp_duplicate_records_total", records+"left out because an earlier export had them.", c.Exported.Duplicate)
	m.Counter("sluice_otlp_rejected_records_total", records+"that are malformed or outside the token's filter.", c.Exported.Rejected)
	m.Gauge("sluice_fleets", "Fleets that are in use, or that the access file names.", u.Places.Taken)
	m.Gauge("sluice_fleets_limit", "Maximum number of fleets: max_fleets in the access file.", u.Places.Limit)
	m.Counter("sluice_fleets_refused_total", "Requests refused because their fleet would exceed max_fleets.", u.Places.Refused)
	m.Gauge("sluice_sessions", "Sessions kept for replay in all fleets, without those of kept questions.", u.Sessions)
	m.Gauge("sluice_sessions_limit", "Maximum sessions kept for replay: the sum of AEP_MAX_SESSIONS over the fleets in use.", u.SessionLimit)
	m.Counter("sluice_sessions_evicted_total", "Sessions evicted from replay to make room. This is normal as sessions finish.", c.SessionsEvicted)
	m.Counter("sluice_sessions_returned_total", "Evicted sessions that were written again. If it grows, raise AEP_MAX_SESSIONS.", c.SessionsReturned)
	m.Counter("sluice_trimmed_events_total", "Events dropped from replay to stay within a fleet's limit in bytes.", c.EventsTrimmed)
	m.Counter("sluice_event_id_conflicts_total", "Events that reused an id with other content and are missing from replay.", c.IDConflicts)
	m.Counter("sluice_rerun_events_total", "Events of an ended session that ran again without a new epoch. Its state and questions are not listed: raise epoch for each run.", c.Reruns)
	m.Counter("sluice_question_second_texts_total", "Questions that repeated the id of an earlier one with another text.", c.SecondTexts)
	m.Gauge("sluice_buffered_events", "Events kept for replay in all sessions.", u.BufferedEvents)
	m.Gauge("sluice_buffered_bytes", "Bytes of the events kept for replay in all fleets. A fleet that reaches its own limit drops its old events.", u.BufferedBytes)
	m.Gauge("sluice_buffered_limit_bytes", "Limit of sluice_buffered_bytes, summed over the fleets in use.", u.BufferLimit)
	m.Gauge("sluice_buffered_packed_bytes", "Estimated memory of the buffered events that are packed, which garbage collections skip.", u.PackedBytes)
	m.Gauge("sluice_index_bytes", "Estimated memory of the sessions' summaries and of the history's index.", u.IndexBytes)
	m.Gauge("sluice_streams", "Live event streams (SSE).", u.Streams)
	m.Gauge("sluice_sockets", "Open WebSockets.", u.Connections)
	m.Gauge("sluice_subscriptions", "Subscriptions of streams and WebSockets.", u.Subscribers)
	m.Gauge("sluice_cursor_readers_behind", "Readers with a cursor that are catching up, from the history or the live window.", u.CatchUp.Readers)
	m.Gauge("sluice_cursor_readers_not_gaining", "Readers that are catching up, and whose lag has not shrunk in 5 s.", u.CatchUp.NotGaining)
	m.Gauge("sluice_cursor_lag_seconds", "Largest lag of a reader that is catching up: the time from its place in the log to the newest event.", u.CatchUp.Lag)
	m.Gauge("sluice_watchers", "Streams and WebSockets that watch the sessions.", c.Watches)
	m.Counter("sluice_watch_snapshots_total", "Snapshots begun for watchers: one for each watch, and one each time that a watcher falls behind.", c.Snapshots)
	m.Gauge("sluice_claims", "Sessions claimed by a WebSocket.", c.Claims)
	for _, h := range u.Holds {
		m.Counter("sluice_fleet_held_total", "Times that a fleet waited, was trimmed or was refused, because it used most of something that fleets share.",
			h.Times, "fleet", h.Fleet, "for", h.For.String())
		if h.Duration > 0 {
			m.Gauge("sluice_fleet_held_seconds", "How long a fleet has been held without a pause. Absent while it is not held.", h.Duration, "fleet", h.Fleet, "for", h.For.String())
		}
	}
}

// PushMetrics adds the metrics of notifications.
func PushMetrics(m *report.Metrics, c push.Counters) {
	m.Gauge("sluice_push_devices", "Devices registered for notifications.", c.Devices)
	m.Counter("sluice_push_sent_total", "Notifications that a push service accepted.", c.Sent)
	m.Counter("sluice_push_failed_total", "Attempts that a push service refused or did not answer.", c.Failed)
	m.Counter("sluice_push_gone_total", "Notifications for a device that its push service no longer knows. The relay removes the device.", c.Gone)
	m.Counter("sluice_push_dropped_total", "Questions and runs left unannounced because a queue was full or every retry failed.", c.Dropped)
}

// HistoryMetrics adds the metrics of the durable log.
func HistoryMetrics(m *report.Metrics, st history.Stats, state history.State) {
	m.Counter("sluice_history_batches_total", "Batches that this relay appended to the history.", st.Batches)
	m.Counter("sluice_history_records_total", "Events and deletion markers in those batches.", st.Records)
	m.Counter("sluice_history_append_errors_total", "Failed attempts to append a batch. Expect some during a failover.", st.AppendErrors)
	m.Counter("sluice_history_timeouts_total", "Requests that waited 12 s for the history and got 503.", st.Timeouts)
	m.Counter("sluice_history_refused_total", "Appends turned away because the memory for waiting events was used up.", st.Refused)
	m.Counter("sluice_history_resets_total", "Times that the relay ended its streams and read the history back, because it had missed events or the log was replaced.", st.Resets)
	m.Counter("sluice_history_damaged_batches_total", "Unreadable batches that were skipped. Their events are lost.", st.Damaged)
	m.Counter("sluice_history_dropped_early_events_total", "About how many events the history dropped for space before SLUICE_HISTORY_AGE. The log names the largest writer.", st.DroppedEarly)
	m.Counter("sluice_checkpoint_saves_total", "Saves of the checkpoint that this relay completed.", st.Saves)
	m.Counter("sluice_checkpoint_failures_total", "Saves of the checkpoint that failed. The history is trimmed anyway.", st.SaveFailures)

	m.Gauge("sluice_checkpoint_failing", "1 if the latest attempt to save the checkpoint, or a cluster's totals of usage, failed, otherwise 0.", st.SaveFailing || st.SyncFailing)
	m.Gauge("sluice_checkpoint_overtaken", "1 while the history has dropped events that no checkpoint covers, so that a restart would lose their questions and usage, otherwise 0.", st.Overtaken)
	m.Gauge("sluice_history_reach_seconds", "How far back the history is complete for all fleets: sluice_history_limit_seconds, or less if events were dropped for space.", st.Reach)
	m.Gauge("sluice_history_position", "Number of the last log entry that this relay has applied. Comparable between nodes.", st.Applied)
	m.Gauge("sluice_history_waiting_bytes", "Bytes of events waiting to be appended.", st.WaitingBytes)
	m.Gauge("sluice_history_stalled_seconds", "How long the current append has been waiting.", st.StalledFor)
	m.Gauge("sluice_history_limit_bytes", "Size limit of the history: SLUICE_HISTORY, or in a cluster that of the stream.", state.MaxBytes)
	m.Gauge("sluice_history_limit_seconds", "Age limit of the history: SLUICE_HISTORY_AGE, or in a cluster that of the stream.", state.MaxAge)
}

// KeptMetrics adds the kept questions of all fleets (R5053).
func KeptMetrics(m *report.Metrics, st keeper.Stats) {
	const help = "Kept questions that are open, or answered and not yet taken. Each node of a cluster counts all of them."
	m.Gauge("sluice_kept_questions", help, st.Open, "state", keeper.Open)
	m.Gauge("sluice_kept_questions", help, st.Answered, "state", keeper.Answered)
	m.Gauge("sluice_kept_waiting_requests", "Requests that wait on this node for the answer to a kept question.", st.Waiting)
	m.Gauge("sluice_kept_bytes", "Size of the records of kept questions, with room for their answers, as of this node's start or its latest new key.", st.UsedBytes)
	m.Gauge("sluice_kept_limit_bytes", "Budget of sluice_kept_bytes: SLUICE_QUESTIONS.", st.BudgetBytes)
	m.Counter("sluice_kept_refused_total", "New keys refused because of that budget, or because their fleet had 10,000 live questions.", st.RefusedKeys)
}

// WALMetrics adds the state of the write-ahead log of history.db.
func WALMetrics(m *report.Metrics, wal historystore.WAL) {
	m.Gauge("sluice_history_wal_bytes", "Size of the write-ahead log of history.db. Above 128 MiB, a long read such as a backup is making it grow.", wal.Bytes)
	m.Gauge("sluice_history_wal_full", "1 while nothing can be stored because a long read has used up the room for that log, otherwise 0.", wal.Full)
}

// logResource returns what a commit of the history waits for.
func (r *running) logResource() report.Resource {
	if r.cfg.Cluster.Enabled() {
		return report.NATS
	}
	return report.Disk
}

// IngestMetrics adds how long a commit waits for log, and what holds publishers back (R1806).
func IngestMetrics(m *report.Metrics, st store.IngestState, log report.Resource) {
	m.Gauge("sluice_history_commit_wait_seconds", "How long a commit waits for the disk or for NATS: the median of the latest 16.", st.CommitWait)
	m.Gauge("sluice_admission_window_events", "Events that a fleet may have accepted and not yet matched before its publishers wait. It adapts to the commit's wait and the load.", st.Window)
	const help = "1 if this resource held publishers back in the last second, otherwise 0: cpu, and disk or nats."
	m.Gauge("sluice_ingest_bottleneck", help, st.Bottleneck == store.CPUBottleneck, "resource", report.CPU.ID)
	m.Gauge("sluice_ingest_bottleneck", help, st.Bottleneck == store.LogBottleneck, "resource", log.ID)
}

// CacheMetrics adds the work of the consumers that read the history, and the cache that they share.
func CacheMetrics(m *report.Metrics, st history.CacheStats) {
	m.Gauge("sluice_history_cache_bytes", "Memory of the history's cached blocks and index segments. It returns to 0 when nobody reads the history.", st.Bytes)
	m.Counter("sluice_history_cache_loads_total", "Blocks of the history that were loaded into the cache, because several consumers needed them.", st.BlocksLoaded)
	m.Counter("sluice_history_cache_parsed_events_total", "Events in those blocks.", st.EventsParsed)
	m.Counter("sluice_cursor_batches_read_total", "Batches read from the history for consumers with a cursor, or for their cache.", st.BatchesRead)
	m.Counter("sluice_cursor_tested_events_total", "Events of the history that were tested for a consumer with a cursor.", st.EventsTested)
}

// SummaryMetrics adds whether the summaries of the active sessions fit into memory (R1602).
func SummaryMetrics(m *report.Metrics, reloaded int64, recentRatio float64, memoryBound bool) {
	m.Counter("sluice_summaries_reloaded_total", "Summaries of sessions that were loaded back into memory on demand, except during a start.", reloaded)
	m.Gauge("sluice_summaries_recent_reload_ratio", "Summaries reloaded in place of others in the last 10 s, per event. 0 if fewer than 1,000 were.", recentRatio)
	m.Gauge("sluice_summaries_memory_bound", "1 if the memory limit bounds the summaries, 0 if SLUICE_HISTORY does.", memoryBound)
}

// ClusterMetrics adds this node's view of its cluster.
func ClusterMetrics(m *report.Metrics, nodes, unlimitedFleets int, silence time.Duration) {
	m.Gauge("sluice_cluster_nodes", "Nodes that this node sees alive, including itself. The admin listener lists them at /nodes.", nodes)
	m.Gauge("sluice_cluster_silence_seconds", "Time since this node's heartbeat last came back from NATS. At 6 s it refuses commands, at 12 s it is unready.", silence)
	m.Gauge("sluice_cluster_unlimited_fleets", "Fleets without bytes_per_second, which can push the others out of the stream. 0 if there is only one fleet.", unlimitedFleets)
}

// NATSMetrics adds what this node knows of its NATS servers (R4420, R4738).
func NATSMetrics(m *report.Metrics, outdated, lacksSubscriptions bool) {
	m.Gauge("sluice_cluster_nats_outdated", "1 if this node's NATS server or the stream's leader is older than the minimum version, otherwise 0.", outdated)
	m.Gauge("sluice_cluster_subscriptions_refused", "1 while NATS refuses a subscription that this node needs, otherwise 0.", lacksSubscriptions)
}

// BucketMetrics adds the state of a cluster's buckets (R3041).
func BucketMetrics(m *report.Metrics, st history.Stats, lacksReplicas bool) {
	m.Gauge("sluice_cluster_bucket_missing", "1 while this node has no key-value bucket for the totals of usage, otherwise 0.", !st.HasBucket)
	m.Gauge("sluice_cluster_bucket_full", "1 if NATS had no room for this node's latest save of the totals of usage, otherwise 0.", st.BucketFull)
	m.Gauge("sluice_cluster_bucket_lacks_replicas", "1 while a key-value bucket has fewer replicas than the history's stream, otherwise 0.", lacksReplicas)
}

// load ranks laggards by bytes, because those decide who is disconnected.
func (r *running) load(w *serve.Worker) report.Load {
	l, stats := report.LoadOf(w.SlowConsumers()), w.Set().Stats()
	l.Deliveries = stats.Deliveries
	l.Shed = stats.Shed
	l.CatchUp = report.CatchUp(r.Behind(w))
	l.Rank = l.Worst.QueuedBytes
	return l
}

func (r *running) sample(s *report.Sampler, loops *report.Load) {
	counts, counters := r.Counts(), r.Counters()
	s.Rate(report.PlotEvents, name, name, counters.EventsIn)
	s.Rate(report.PlotEvents, "refused", "aep refused", counters.EventsRefused)
	s.Rate(report.PlotDeliveries, name, name, loops.Deliveries)
	s.Rate(report.PlotDeliveries, "shed", "aep shed", loops.Shed)
	s.Put(report.PlotConns, name, name, float64(counts.Streams+counts.Connections), 0)
	s.Lag(name, loops)
	r.sampleCatchUp(s, loops.CatchUp)
	backlog := loops.Worst.QueuedBytes
	if _, ok := s.Rose("backlog", backlog, report.BacklogStep); ok {
		s.NoteFleet(loops.Worst.Fleet, "backlog", "The consumer %s has the largest backlog, %s (consumers behind: %d).",
			loops.Worst, report.Mebibytes(backlog), loops.Behind)
	}
	for reason, total := range counters.Disconnects {
		s.NoteDisconnects(name, reason, total)
	}

	r.sampleBuffers(s)
	_, windowLimit := r.host.Events.Capacity()
	s.Holder(report.PlotMemory, "window", "live window", r.host.Events.HeldBytes(), windowLimit)
	s.Put(report.PlotMemory, "backlog", "largest backlog", float64(backlog), r.host.Workers[0].Set().Limits().HardBytes)
	if h := r.history.Load(); h != nil {
		s.Holder(report.PlotMemory, "history_cache", "history's cache", h.journal.CacheStats().Bytes, 0)
		stats := h.journal.Stats()
		s.Store("history", report.StoreLoad{
			Commits: uint64(stats.Batches), LongestCommit: max(h.journal.TakeLongestCommit(), stats.StalledFor),
			QueuedBytes: stats.WaitingBytes, QueueLimit: history.DefaultBudgetBytes,
		})
		sampleIngest(s, r.IngestState(), r.logResource())
		set := r.Hub().Summaries
		ratio := r.reloads.observe(reloadCounts{events: counters.EventsIn, reloaded: set.Reloaded(), evicted: set.Evicted()})
		r.reloadRatio.Store(math.Float64bits(ratio))
	}
}

// sampleIngest records what IngestMetrics reports.
func sampleIngest(s *report.Sampler, st store.IngestState, log report.Resource) {
	s.Put(report.PlotCommitWait, log.ID, log.Label, st.CommitWait.Seconds(), 0)
	s.Put(report.PlotAdmission, "window", "each fleet", float64(st.Window), 0)
	s.Bottleneck(report.CPU, st.Bottleneck == store.CPUBottleneck)
	s.Bottleneck(log, st.Bottleneck == store.LogBottleneck)
}

// sampleCatchUp records the readers that catch up, and notes when many do so at once.
func (r *running) sampleCatchUp(s *report.Sampler, c report.CatchUp) {
	r.catchUp.Store(&c)
	s.Put(report.PlotCatchUp, "all", "all", float64(c.Readers), 0)
	s.Put(report.PlotCatchUp, "not_gaining", "not gaining", float64(c.NotGaining), 0)
	s.Put(report.PlotCatchUpLag, name, name, c.Lag.Seconds(), 0)
	if _, ok := s.Rose("catch_up", c.Readers, catchUpStep); ok {
		s.Note("backlog", "%d readers are catching up, and the furthest is %v behind.", c.Readers, c.Lag.Round(time.Second))
	}
}

// sampleBuffers records the session buffers, and names who made them rise.
func (r *running) sampleBuffers(s *report.Sampler) {
	sessions, _, bytes := r.Buffered()
	s.Put(report.PlotMemory, "buffers", "session buffers", float64(bytes), r.BufferLimit())
	from, ok := s.Rose("buffers", bytes, buffersStep)
	if ok {
		text := report.RiseText("Session buffers", from, bytes)
		top := r.TopSource(r.buffersFrom)
		if top.Share > 0 && top.Fleet != "" { // a fleet that has just been erased has no name
			text += fmt.Sprintf(" Agent %.60q of fleet %s wrote the most, about %.0f%%; its busiest session, %.100q, wrote %.0f%% (sessions held: %d).",
				top.Agent, top.Fleet, 100*top.Share, top.Session, 100*top.SessionShare, sessions)
		}
		s.NoteFleet(top.Fleet, "memory", "%s", text)
	}
	if ok || bytes == from {
		r.buffersFrom = r.host.Events.Next()
	}
}

var sessionTable = adminapi.Table{
	ID: "sessions", Surface: name, Title: "Recent sessions", Note: "Only those with a replay buffer. Event times are the agents' own.",
	Columns: []adminapi.Column{
		{ID: "session", Label: "Session", Unit: adminapi.Text},
		{ID: "agent", Label: "Agent", Unit: adminapi.Text},
		{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
		{ID: "events", Label: "Events", Unit: adminapi.Count},
		{ID: "bytes", Label: "Size", Unit: adminapi.Bytes},
		{ID: "type", Label: "Last event", Unit: adminapi.Text},
		{ID: "last", Label: "Event time", Unit: adminapi.Time},
	},
}

func (r *running) fillSessions(_ context.Context, t *adminapi.Table, fleet string) error {
	list, total := r.RecentSessions(fleet, report.TopRows)
	t.Total = total
	for _, s := range list {
		t.Rows = append(t.Rows, adminapi.Row{Key: strconv.FormatUint(uint64(s.Created), 10), Cells: []any{
			report.TextCell(s.Name), report.TextCell(s.Agent), s.Fleet, s.Events, s.Bytes, report.TextCell(s.Type), report.TimeCell(s.Time),
		}})
	}
	return nil
}

var holdTable = adminapi.Table{
	ID: "holds", Surface: name, Title: "Held fleets", Note: "A fleet that uses most of something scarce waits, is trimmed or is refused.",
	Columns: []adminapi.Column{
		{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
		{ID: "for", Label: "Held for", Unit: adminapi.Text},
		{ID: "times", Label: "Times", Unit: adminapi.Count},
		{ID: "last", Label: "Last", Unit: adminapi.Time},
	},
}

// fillHolds lists what is held now first, and of that the most frequent.
func (r *running) fillHolds(_ context.Context, t *adminapi.Table, fleet string) error {
	holds := slices.DeleteFunc(r.Hub().Holds(), func(h hub.Hold) bool { return fleet != "" && h.Fleet != fleet })
	now := time.Now()
	slices.SortFunc(holds, func(a, b hub.Hold) int {
		return cmp.Or(cmp.Compare(now.Sub(a.Last)/heldNow, now.Sub(b.Last)/heldNow), cmp.Compare(b.Times, a.Times))
	})
	t.Total = len(holds)
	for _, h := range holds[:min(len(holds), report.TopRows)] {
		cells := []any{h.Fleet, h.For.String(), h.Times, report.TimeCell(h.Last)}
		t.Rows = append(t.Rows, adminapi.Row{Key: h.Fleet + " " + h.For.String(), Cells: cells})
	}
	return nil
}

var unusedTable = adminapi.Table{
	ID: adminapi.TableUnusedExports, Surface: name, Title: "Unused exports", Note: "Grants whose OpenTelemetry exports have had no record that can be used.",
	Columns: []adminapi.Column{
		{ID: "grant", Label: "Grant", Unit: adminapi.Text},
		{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
		{ID: "seen", Label: "Seen", Unit: adminapi.Text},
		{ID: "exports", Label: "Exports", Unit: adminapi.Count},
		{ID: "last", Label: "Last", Unit: adminapi.Time},
	},
}

func (r *running) fillUnused(_ context.Context, t *adminapi.Table, fleet string) error {
	list := slices.DeleteFunc(r.UnusedExports(), func(u otlpintake.Unused) bool { return fleet != "" && u.Fleet != fleet })
	t.Total = len(list)
	for _, u := range list[:min(len(list), report.TopRows)] {
		cells := []any{report.TextCell(u.Grant), u.Fleet, u.Seen, u.Exports, report.TimeCell(u.Last)}
		t.Rows = append(t.Rows, adminapi.Row{Key: u.Fleet + " " + u.Grant, Cells: cells})
	}
	return nil
}
