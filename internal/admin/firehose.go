package admin

// FirehoseStats is a snapshot of the firehose. Counters start with the process.
type FirehoseStats struct {
	// Counters.
	Connected  int64            // consumer connections opened
	TooSlow    int64            // ended with ConsumerTooSlow (F32)
	Future     int64            // ended with FutureCursor (F23)
	Outdated   int64            // told OutdatedCursor (F22)
	Stalled    int64            // reached the write timeout
	Unanswered int64            // did not answer pings (F6)
	Published  int64            // frames handed in over HTTP (F52)
	Refused    map[string]int64 // requests by reason; no zero entries

	// Gauges.
	Consumers   int64
	HeldFrames  int   // in the ring
	HeldBytes   int64 // of these
	HeldCommits int   // that wait for their log (F43)
	LastSeq     int64 // L: the highest number taken
	OutdatedSeq int64 // E: the highest that a consumer may have missed

	// Upstream mode: sums over the hosts, and hosts by name.
	Frames          int64            // read
	Sequenced       int64            // of them, renumbered and published
	Dropped         map[string]int64 // by reason
	Mismatches      map[string]int64 // commits inconsistent with the stored state (F64)
	Failures        map[string]int64 // connections that failed, by reason
	PublishFailures int64
	StateWrites     int64
	StateFailures   int64
	Hosts           []FirehoseHost
}

// FirehoseHost is a host that is followed.
type FirehoseHost struct {
	Name      string // as configured, in lower case
	Connected bool
	LastSeq   int64 // the host's sequence up to which all is processed, -1 for none
}

// maxHosts bounds the values of the label host (ADMIN-3).
const maxHosts = 100

var labelHost = []string{"host"}

var firehoseScalars = []scalar[FirehoseStats]{
	{"sluice_firehose_connected_total", "Consumer connections opened.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Connected) }},
	{"sluice_firehose_too_slow_total", "Consumers disconnected with ConsumerTooSlow.", isCounter, func(s *FirehoseStats) float64 { return float64(s.TooSlow) }},
	{"sluice_firehose_future_cursor_total", "Consumers disconnected with FutureCursor. Their cursors may come from another relay.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Future) }},
	{"sluice_firehose_outdated_cursor_total", "Consumers sent OutdatedCursor. If it rises without a restart, the replay buffer may be too small.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Outdated) }},
	{"sluice_firehose_stalled_total", "Consumers disconnected because they read nothing for FIREHOSE_WRITE_TIMEOUT_MS.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Stalled) }},
	{"sluice_firehose_unanswered_total", "Consumers disconnected because they did not answer pings.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Unanswered) }},
	{"sluice_firehose_published_total", "Frames accepted over HTTP.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Published) }},

	{"sluice_firehose_consumers", "Connected consumers. At FIREHOSE_MAX_CONSUMERS, new ones get 429.", isGauge, func(s *FirehoseStats) float64 { return float64(s.Consumers) }},
	{"sluice_firehose_held_frames", "Frames kept for replay. Exceeds FIREHOSE_REPLAY_FRAMES while a slow consumer needs them.", isGauge, func(s *FirehoseStats) float64 { return float64(s.HeldFrames) }},
	{"sluice_firehose_held_bytes", "Bytes kept for replay. Exceeds FIREHOSE_REPLAY_BYTES while a slow consumer needs them.", isGauge, func(s *FirehoseStats) float64 { return float64(s.HeldBytes) }},
	{"sluice_firehose_held_commits", "Frames of any kind waiting for the producer's POST /firehose/synced.", isGauge, func(s *FirehoseStats) float64 { return float64(s.HeldCommits) }},
	{"sluice_firehose_last_seq", "Highest sequence number assigned.", isGauge, func(s *FirehoseStats) float64 { return float64(s.LastSeq) }},
	{"sluice_firehose_outdated_seq", "Highest sequence number that cannot be replayed. Consumers can resume from here on.", isGauge, func(s *FirehoseStats) float64 { return float64(s.OutdatedSeq) }},

	{"sluice_firehose_upstream_frames_total", "Frames read from upstream hosts.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Frames) }},
	{"sluice_firehose_upstream_published_total", "Upstream frames published.", isCounter, func(s *FirehoseStats) float64 { return float64(s.Sequenced) }},
	{"sluice_firehose_upstream_publish_failures_total", "Failed attempts to publish an upstream frame. The relay retries; check the disk.", isCounter, func(s *FirehoseStats) float64 { return float64(s.PublishFailures) }},
	{"sluice_firehose_upstream_writes_total", "Saves of upstream cursors and repository state.", isCounter, func(s *FirehoseStats) float64 { return float64(s.StateWrites) }},
	{"sluice_firehose_upstream_write_failures_total", "Failed saves of upstream cursors and repository state. The relay retries; check the disk.", isCounter, func(s *FirehoseStats) float64 { return float64(s.StateFailures) }},
}

var firehoseReasons = []byReason[FirehoseStats]{
	{"sluice_firehose_refused_total", "Requests refused. The reason publish means that sequence numbers cannot be stored; see the log.", func(s *FirehoseStats) map[string]int64 { return s.Refused }},
	{"sluice_firehose_upstream_dropped_total", "Upstream frames dropped, including unreadable and oversized ones. old_rev is normal after a reconnect.", func(s *FirehoseStats) map[string]int64 { return s.Dropped }},
	{"sluice_firehose_upstream_misfits_total", "Commits forwarded although they are inconsistent with their repository's stored state.", func(s *FirehoseStats) map[string]int64 { return s.Mismatches }},
	{"sluice_firehose_upstream_failures_total", "Upstream connections that failed or were lost.", func(s *FirehoseStats) map[string]int64 { return s.Failures }},
}

var firehoseHosts = []scalar[FirehoseHost]{
	{"sluice_firehose_upstream_connected", "1 while the host is connected, otherwise 0. Reported for the first 100 hosts.", isGauge, func(h *FirehoseHost) float64 {
		if h.Connected {
			return 1
		}
		return 0
	}},
	{"sluice_firehose_upstream_seq", "The host's last fully processed sequence number, or -1. Reported for the first 100 hosts.", isGauge, func(h *FirehoseHost) float64 { return float64(h.LastSeq) }},
}

// addFirehose adds the firehose's metrics, with per-host series for the first
// maxHosts hosts.
func addFirehose(out scrape, s *FirehoseStats) scrape {
	out = addScalars(out, firehoseScalars, s, nil)
	out = addReasons(out, firehoseReasons, s)
	for i := range s.Hosts[:min(len(s.Hosts), maxHosts)] {
		out = addScalars(out, firehoseHosts, &s.Hosts[i], labelHost, s.Hosts[i].Name)
	}
	return out
}
