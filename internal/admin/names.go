package admin

import (
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

// The metrics, grouped by type. Names include the unit, and counters end in
// _total. After a change, go test -update regenerates docs/metrics.md and the
// dashboard and alert rules in docs/deploy.

// scalar is a metric with one value.
type scalar[T any] struct {
	name, help string
	counter    bool
	value      func(*T) float64
}

// byReason is a counter with the label reason.
type byReason[T any] struct {
	name, help string
	values     func(*T) map[string]int64
}

// distribution is a histogram.
type distribution[T any] struct {
	name, help string
	value      func(*T) *Histogram
}

const (
	isCounter = true
	isGauge   = false
)

var relayScalars = []scalar[Snapshot]{
	{"sluice_deliveries_total", "Events sent to consumers. Divide by sluice_writes_total for the mean batch size.", isCounter, func(s *Snapshot) float64 { return float64(s.Deliveries) }},
	{"sluice_delivered_bytes_total", "Bytes of events sent to consumers, after compression.", isCounter, func(s *Snapshot) float64 { return float64(s.DeliveredBytes) }},
	{"sluice_sent_bytes_total", "Bytes written to clients on all surfaces.", isCounter, func(s *Snapshot) float64 { return float64(s.SentBytes) }},
	{"sluice_compression_saved_sent_bytes_total", "Bytes that compression saved on events sent to consumers.", isCounter, func(s *Snapshot) float64 { return float64(s.SavedSentBytes) }},
	{"sluice_compression_saved_received_bytes_total", "Bytes that compression saved on WebSocket messages from clients.", isCounter, func(s *Snapshot) float64 { return float64(s.SavedReceivedBytes) }},
	{"sluice_writes_total", "Batches written to sockets.", isCounter, func(s *Snapshot) float64 { return float64(s.Writes) }},
	{"sluice_short_writes_total", "Writes that a socket accepted only in part, because its consumer is falling behind.", isCounter, func(s *Snapshot) float64 { return float64(s.ShortWrites) }},
	{"sluice_shed_events_total", "Events of severity debug or info dropped for slow consumers, which are notified.", isCounter, func(s *Snapshot) float64 { return float64(s.Shed) }},
	{"sluice_gaps_total", "Gaps that were reported to consumers.", isCounter, func(s *Snapshot) float64 { return float64(s.Gaps) }},
	{"sluice_passes_total", "Fan-out passes over new entries of the log.", isCounter, func(s *Snapshot) float64 { return float64(s.Passes) }},

	{"sluice_ingested_events_total", "Events accepted.", isCounter, func(s *Snapshot) float64 { return float64(s.EventsIn) }},
	{"sluice_refused_events_total", "Events refused as invalid or unauthorised, or for exceeding AEP_MAX_BATCH. A refused batch counts once.", isCounter, func(s *Snapshot) float64 { return float64(s.EventsRefused) }},

	{"sluice_requests_total", "HTTP requests read.", isCounter, func(s *Snapshot) float64 { return float64(s.Requests) }},
	{"sluice_upgrades_total", "Requests upgraded to a WebSocket.", isCounter, func(s *Snapshot) float64 { return float64(s.Upgrades) }},
	{"sluice_bad_requests_total", "Requests that were not valid HTTP.", isCounter, func(s *Snapshot) float64 { return float64(s.BadRequests) }},

	{"sluice_sessions", "Sessions kept for replay in all fleets.", isGauge, func(s *Snapshot) float64 { return float64(s.Sessions) }},
	{"sluice_sessions_limit", "Maximum sessions kept for replay: the sum of AEP_MAX_SESSIONS over the fleets in use.", isGauge, func(s *Snapshot) float64 { return float64(s.SessionLimit) }},
	{"sluice_sessions_evicted_total", "Sessions evicted from replay to make room. This is normal as sessions finish.", isCounter, func(s *Snapshot) float64 { return float64(s.SessionsEvicted) }},
	{"sluice_sessions_returned_total", "Evicted sessions that were written again. If it grows, raise AEP_MAX_SESSIONS.", isCounter, func(s *Snapshot) float64 { return float64(s.SessionsReturned) }},
	{"sluice_trimmed_events_total", "Events dropped from replay to stay within AEP_BUFFER_BYTES.", isCounter, func(s *Snapshot) float64 { return float64(s.EventsTrimmed) }},
	{"sluice_event_id_conflicts_total", "Events that reused an id with other content and are missing from replay.", isCounter, func(s *Snapshot) float64 { return float64(s.IDConflicts) }},
	{"sluice_buffered_events", "Events kept for replay in all sessions.", isGauge, func(s *Snapshot) float64 { return float64(s.BufferedEvents) }},
	{"sluice_buffered_bytes", "Bytes of the events kept for replay in all fleets. A fleet that reaches AEP_BUFFER_BYTES drops its old events.", isGauge, func(s *Snapshot) float64 { return float64(s.BufferedBytes) }},
	{"sluice_buffered_limit_bytes", "Limit of sluice_buffered_bytes, summed over the fleets in use.", isGauge, func(s *Snapshot) float64 { return float64(s.BufferLimit) }},
	{"sluice_window_bytes", "Bytes of recent events in the live log, from which consumers catch up.", isGauge, func(s *Snapshot) float64 { return float64(s.WindowBytes) }},
	{"sluice_window_limit_bytes", "Limit of sluice_window_bytes. A full window is normal.", isGauge, func(s *Snapshot) float64 { return float64(s.WindowLimit) }},
	{"sluice_log_position", "Position of the next entry in the live log.", isGauge, func(s *Snapshot) float64 { return float64(s.LogPosition) }},

	{"sluice_connections", "Open client connections.", isGauge, func(s *Snapshot) float64 { return float64(s.Connections) }},
	{"sluice_connections_limit", "Maximum client connections (SLUICE_MAX_CONNS, or derived from the descriptor limit).", isGauge, func(s *Snapshot) float64 { return float64(s.Descriptors.Conns) }},
	{"sluice_streams", "Live event streams (SSE).", isGauge, func(s *Snapshot) float64 { return float64(s.Streams) }},
	{"sluice_sockets", "Open WebSockets.", isGauge, func(s *Snapshot) float64 { return float64(s.Sockets) }},
	{"sluice_subscriptions", "Subscriptions of streams and WebSockets.", isGauge, func(s *Snapshot) float64 { return float64(s.Subscriptions) }},
	{"sluice_claims", "Sessions claimed by a WebSocket.", isGauge, func(s *Snapshot) float64 { return float64(s.Claims) }},

	{"sluice_held_bytes", "Bytes buffered for incomplete or waiting requests.", isGauge, func(s *Snapshot) float64 { return float64(s.HeldBytes) }},
	{"sluice_held_limit_bytes", "Limit of sluice_held_bytes, beyond which posts get 503.", isGauge, func(s *Snapshot) float64 { return float64(s.HeldLimit) }},

	{"sluice_descriptors_open", "File descriptors in use.", isGauge, func(s *Snapshot) float64 { return float64(s.Descriptors.Open) }},
	{"sluice_descriptors_limit", "Limit on open file descriptors.", isGauge, func(s *Snapshot) float64 { return float64(s.Descriptors.Limit) }},
	{"sluice_descriptors_reserved", "File descriptors reserved for uses other than client connections.", isGauge, func(s *Snapshot) float64 { return float64(s.Descriptors.Reserve) }},
}

var relayReasons = []byReason[Snapshot]{
	{"sluice_cuts_total", "Consumers that the relay disconnected.", func(s *Snapshot) map[string]int64 { return s.Cuts }},
	{"sluice_disconnects_total", "Connections closed because of their input: held-input or websocket-protocol.", func(s *Snapshot) map[string]int64 { return s.Disconnects }},
	{"sluice_timeouts_total", "Connections that timed out: head, body, idle or stalled.", func(s *Snapshot) map[string]int64 { return s.Timeouts }},
	{"sluice_refusals_total", "Connections and requests refused: cap, per_address, rate, descriptors, failed or accept_errors.", func(s *Snapshot) map[string]int64 { return s.Refusals }},
}

var relayDistributions = []distribution[Snapshot]{
	{"sluice_consumer_unsent_bytes", "Current backlog in bytes, with one observation per consumer. The counts can decrease.", func(s *Snapshot) *Histogram { return &s.Unsent }},
	{"sluice_consumer_lag_events", "Current backlog in events, with one observation per consumer. The counts can decrease.", func(s *Snapshot) *Histogram { return &s.Lag }},
}

// The metrics of one grant have the labels fleet and grant.
var grantScalars = []scalar[auth.GrantCounts]{
	{"sluice_grant_published_events_total", "Events accepted from a grant.", isCounter, grantCount(auth.Published)},
	{"sluice_grant_refusals_total", "Requests, frames and events refused for a grant's rights, filter or limits.", isCounter, grantCount(auth.Refused)},
	{"sluice_grant_commands_total", "Commands sent with a grant.", isCounter, grantCount(auth.Commands)},
	{"sluice_grant_connections", "Open streams and WebSockets of a grant.", isGauge, grantCount(auth.Connections)},
}

func grantCount(kind auth.Counter) func(*auth.GrantCounts) float64 {
	return func(g *auth.GrantCounts) float64 { return float64(g.Counts[kind]) }
}

// The metrics of one store have the label store.
var storeScalars = []scalar[CommitStats]{
	{"sluice_store_commits_total", "Commits of a store: sync, aepws, firehose or history.", isCounter, func(c *CommitStats) float64 { return float64(c.Count) }},
	{"sluice_store_commit_seconds_total", "Time that a store spent in commits.", isCounter, func(c *CommitStats) float64 { return c.Time.Seconds() }},
}

// The metrics of one loop have the label loop.
var loopScalars = []scalar[LoopStats]{
	{"sluice_loop_turns_total", "Iterations of the event loop.", isCounter, func(l *LoopStats) float64 { return float64(l.Turns) }},
	{"sluice_loop_wakes_total", "Times that another goroutine woke the loop.", isCounter, func(l *LoopStats) float64 { return float64(l.Wakes) }},
	{"sluice_loop_busy_seconds_total", "Time that the loop spent on fan-out, timers, input, and opening and closing connections.", isCounter, func(l *LoopStats) float64 { return l.Busy.Seconds() }},
	{"sluice_loop_panics_total", "Panics recovered. Each is a bug; please report it.", isCounter, func(l *LoopStats) float64 { return float64(l.Panics) }},
	{"sluice_loop_last_turn_timestamp_seconds", "Unix time of the loop's last iteration, or 0 before the first.", isGauge, func(l *LoopStats) float64 { return unixSeconds(l.LastTurn) }},
	{"sluice_loop_connections", "Open client connections of the loop.", isGauge, func(l *LoopStats) float64 { return float64(l.Conns) }},
	{"sluice_loop_members", "Connections with a subscription.", isGauge, func(l *LoopStats) float64 { return float64(l.Members) }},
	{"sluice_loop_groups", "Groups of connections that get the same bytes.", isGauge, func(l *LoopStats) float64 { return float64(l.Groups) }},
}

var loopDistributions = []distribution[LoopStats]{
	{"sluice_loop_pass_seconds", "Duration of fan-out passes.", func(l *LoopStats) *Histogram { return &l.PassSeconds }},
	{"sluice_loop_delivery_seconds", "Time from the ingest of a pass's oldest event to the pass's last write.", func(l *LoopStats) *Histogram { return &l.DeliverySeconds }},
}

func unixSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixNano()) / 1e9
}
