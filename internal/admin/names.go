package admin

import (
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// Metrics returns the surfaces' counters and gauges, and those of the relay itself.
func (s *Snapshot) Metrics() report.Metrics {
	m := slices.Clone(s.Surfaces)
	m.Counter("sluice_deliveries_total", "Events sent to consumers. Divide by sluice_writes_total for the mean batch size.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Deliveries }))
	m.Counter("sluice_delivered_bytes_total", "Bytes of events sent to consumers, after compression.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Bytes }))
	m.Counter("sluice_sent_bytes_total", "Bytes written to clients on all surfaces.", s.sum(func(l *LoopStats) int64 { return l.SentBytes }))
	m.Counter("sluice_compression_saved_sent_bytes_total", "Bytes that compression saved on events sent to consumers.", s.sum(func(l *LoopStats) int64 { return l.Fanout.SavedBytes + l.Serve.SavedSentBytes }))
	m.Counter("sluice_compression_saved_received_bytes_total", "Bytes that compression saved on WebSocket messages from clients.", s.sum(func(l *LoopStats) int64 { return l.Serve.SavedReceivedBytes }))
	m.Counter("sluice_writes_total", "Batches written to sockets.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Writes }))
	m.Counter("sluice_short_writes_total", "Writes that a socket accepted only in part, because its consumer is falling behind.", s.sum(func(l *LoopStats) int64 { return l.Fanout.ShortWrite }))
	m.Counter("sluice_shed_events_total", "Events of severity debug or info dropped for slow consumers, which are notified.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Shed }))
	m.Counter("sluice_gaps_total", "Gaps that were reported to consumers.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Gaps }))
	m.Counter("sluice_passes_total", "Fan-out passes over new entries of the log.", s.sum(func(l *LoopStats) int64 { return l.Fanout.Passes }))

	m.Counter("sluice_requests_total", "HTTP requests read.", s.sum(func(l *LoopStats) int64 { return l.Serve.Requests }))
	m.Counter("sluice_upgrades_total", "Requests upgraded to a WebSocket.", s.sum(func(l *LoopStats) int64 { return l.Serve.Upgrades }))
	m.Counter("sluice_bad_requests_total", "Requests that were not valid HTTP.", s.sum(func(l *LoopStats) int64 { return l.Serve.Refused }))

	m.Gauge("sluice_window_bytes", "Bytes of recent events in the live log, from which consumers catch up.", s.WindowBytes)
	m.Gauge("sluice_window_limit_bytes", "Limit of sluice_window_bytes. A full window is normal.", s.WindowLimit)
	m.Gauge("sluice_log_position", "Position of the next entry in the live log.", s.LogPosition)

	m.Gauge("sluice_connections", "Open client connections.", s.Connections)
	m.Gauge("sluice_connections_limit", "Maximum client connections (SLUICE_MAX_CONNS, or derived from the descriptor limit).", s.Descriptors.Conns)
	m.Counter("sluice_accept_overflows_total", "Packets of new connections that Linux dropped because an accept queue was full. Raise net.core.somaxconn.", s.AcceptOverflows)
	m.Gauge("sluice_drain_seconds", "Time over which a shutdown spreads its disconnects (SLUICE_DRAIN).", s.Drain.Window)
	m.Gauge("sluice_drain_needed_seconds", "Estimate of the least SLUICE_DRAIN with which a shutdown closes the open connections in time.", s.Drain.Needed)

	m.Gauge("sluice_held_bytes", "Bytes buffered for incomplete or waiting requests.", s.HeldBytes)
	m.Gauge("sluice_held_limit_bytes", "Limit of sluice_held_bytes, beyond which posts get 503.", s.HeldLimit)

	m.Gauge("sluice_memory_limit_bytes", "Memory that the relay may use (SLUICE_MEMORY_LIMIT, or the container's limit), or 0 without a limit.", s.Memory.LimitBytes)
	m.Gauge("sluice_memory_used_bytes", "Memory of the process and its sockets. It includes what Go has not yet freed, but no cached files. Up to 81 % of the limit is normal.", s.Memory.UsedBytes)
	m.Gauge("sluice_memory_needed_bytes", "sluice_memory_used_bytes less what Go has not yet freed. At 75 % of the limit, memory is short.", s.Memory.NeededBytes)
	m.Gauge("sluice_memory_short", "1 while memory is short, otherwise 0. The relay then disconnects stalled readers. If that does not help, it disconnects slow ones too, and refuses new connections.", s.Memory.Short)
	m.Counter("sluice_memory_shortages_total", "Times that memory has become short.", s.Memory.Shortages)

	m.Gauge("sluice_descriptors_open", "File descriptors in use.", s.Descriptors.Open)
	m.Gauge("sluice_descriptors_limit", "Limit on open file descriptors.", s.Descriptors.Limit)
	m.Gauge("sluice_descriptors_reserved", "File descriptors reserved for uses other than client connections.", s.Descriptors.Reserve)

	m.Reasons("sluice_disconnects_total", "Connections closed because of their input (held-input, websocket-protocol), or because they were behind in a shortage (memory).", s.Disconnects)
	m.Reasons("sluice_timeouts_total", "Connections that timed out: head, body, idle or stalled.", s.Timeouts)
	addResponses(&m, s.Responses)
	s.Listeners.addTo(&m)
	s.Recent.addTo(&m)
	for kind, failing := range s.ReloadFailing {
		m.Gauge("sluice_reload_failing", "1 while a changed file of secrets cannot be loaded and its previous contents stay in force, otherwise 0.", failing, "kind", kind)
	}
	m.Gauge("sluice_fleets_withheld", "Fleets that get 503, because this node may hold data from before their name was erased.", len(s.Storage.Withheld))
	m.Gauge("sluice_history_unused", "1 while the data directory has a history.db that this relay does not use, otherwise 0.", len(s.Storage.UnusedFiles) > 0)
	for _, i := range s.Issuers {
		m.Gauge("sluice_issuer_keys", "Signing keys of an issuer that the relay can use.", i.Keys, "issuer", i.Issuer)
		m.Gauge("sluice_issuer_keys_failing", "1 if the latest attempt to fetch or read an issuer's keys failed, otherwise 0.", i.Err != nil, "issuer", i.Issuer)
	}
	for _, f := range s.FleetCounts {
		m.Counter("sluice_fleet_events_total", "Events that this node accepted from a fleet.", f.Events, "fleet", f.Fleet)
		m.Counter("sluice_fleet_bytes_total", "Bytes of the events that this node accepted from a fleet.", f.Bytes, "fleet", f.Fleet)
		m.Counter("sluice_fleet_refusals_total", "Refused connections, commands and attempts to publish of a fleet.", f.Refusals, "fleet", f.Fleet)
		m.Gauge("sluice_fleet_connections", "Open streams and WebSockets of a fleet.", f.Connections, "fleet", f.Fleet)
	}
	for _, g := range s.Grants {
		labels := []string{"fleet", g.Fleet, "grant", g.Name}
		m.Counter("sluice_grant_published_events_total", "Events accepted from a grant.", g.Counts[auth.Published], labels...)
		m.Counter("sluice_grant_refusals_total", "Requests, frames and events refused for a grant's rights, filter or limits.", g.Counts[auth.Refused], labels...)
		m.Counter("sluice_grant_commands_total", "Commands sent with a grant.", g.Counts[auth.Commands], labels...)
		m.Gauge("sluice_grant_connections", "Open streams and WebSockets of a grant.", g.Counts[auth.Connections], labels...)
	}
	for i := range s.Loops {
		l, id := &s.Loops[i], strconv.Itoa(s.Loops[i].ID)
		m.Counter("sluice_loop_turns_total", "Iterations of the event loop.", l.Turns, "loop", id)
		m.Counter("sluice_loop_wakes_total", "Times that another goroutine woke the loop.", l.Wakes, "loop", id)
		m.Counter("sluice_loop_busy_seconds_total", "Time that the loop spent on fan-out, timers, input, and opening and closing connections.", l.Busy, "loop", id)
		m.Counter("sluice_loop_panics_total", "Panics recovered. Each is a bug; please report it.", l.Panics, "loop", id)
		m.Gauge("sluice_loop_last_turn_timestamp_seconds", "Unix time when the loop last finished an iteration or was found idle, or 0 before that.", unixSeconds(l.LastTurn), "loop", id)
		m.Gauge("sluice_loop_connections", "Open client connections of the loop.", l.Conns, "loop", id)
		m.Gauge("sluice_loop_members", "Connections with a subscription.", l.Members, "loop", id)
		m.Gauge("sluice_loop_groups", "Groups of connections that get the same bytes.", l.Groups, "loop", id)
	}
	return m
}

func (r *Recent) addTo(m *report.Metrics) {
	for loop, share := range r.Busy {
		m.Gauge("sluice_loop_recent_busy_ratio", "Share of the last 5 s in which the loop was busy.", share, "loop", loop)
	}
	for surface, events := range r.Lag {
		m.Gauge("sluice_consumer_recent_lag_events", "Backlog that some consumer has had, at least, in each of the last 5 s.", events, "surface", surface)
	}
	for store, seconds := range r.LongestCommit {
		m.Gauge("sluice_store_recent_commit_seconds", "Longest commit of the last 30 s.", seconds, "store", store)
	}
}

func (d *Listeners) addTo(m *report.Metrics) {
	for _, c := range d.Certificates {
		m.Gauge("sluice_tls_certificate_expiry_timestamp_seconds", "Unix time at which the certificate in use expires, or 0 while there is none.", unixSeconds(c.NotAfter), "name", c.Name)
		m.Gauge("sluice_tls_certificate_lifetime_seconds", "Whole period of validity of the certificate in use.", c.NotAfter.Sub(c.NotBefore), "name", c.Name)
	}
	for result, n := range d.Handshakes {
		m.Counter("sluice_tls_handshakes_total", "TLS handshakes that ended: completed, failed, timeout, evicted (to make room for others) or plain (the client sent plain HTTP).", n, "result", result)
	}
	if d.Handshakes != nil {
		m.Gauge("sluice_tls_handshakes_open", "TLS handshakes in progress.", d.OpenHandshakes)
	}
	if d.ProxyRefusals != nil {
		m.Reasons("sluice_proxy_protocol_refusals_total", "Connections closed by the PROXY protocol: untrusted (not in SLUICE_TRUSTED_PROXIES), invalid (no valid header) or timeout.", d.ProxyRefusals)
	}
}

func (s *Snapshot) histograms() (out scrape) {
	out = out.addHistogram("sluice_consumer_unsent_bytes", "Current backlog in bytes, with one observation per consumer. The counts can decrease.", &s.Unsent)
	out = out.addHistogram("sluice_consumer_lag_events", "Current backlog in events, with one observation per consumer. The counts can decrease.", &s.Lag)
	for i := range s.Loops {
		l, id := &s.Loops[i], strconv.Itoa(s.Loops[i].ID)
		out = out.addHistogram("sluice_loop_pass_seconds", "Duration of fan-out passes.", &l.PassSeconds, "loop", id)
		out = out.addHistogram("sluice_loop_delivery_seconds", "Time from the ingest of a pass's oldest event to the pass's last write, without the delay that a subscriber asked for.", &l.DeliverySeconds, "loop", id)
	}
	return out
}

// sum adds up a counter of all loops.
func (s *Snapshot) sum(counter func(*LoopStats) int64) (total int64) {
	for i := range s.Loops {
		total += counter(&s.Loops[i])
	}
	return total
}

func unixSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixNano()) / 1e9
}
