package admin

import "time"

// AEPWSStats is a snapshot of the aepws surface. Counters start with the
// process.
type AEPWSStats struct {
	// Counters.
	Connected    int64            // sockets opened
	Refused      map[string]int64 // handshakes, by reason
	Records      map[string]int64 // lifecycle records of aepws sessions (B42)
	Published    int64            // events handed to the log
	Acknowledged int64            // events acknowledged to their publishers (B55)
	Rejected     int64            // events and requests answered with event.rejected
	Discarded    int64            // messages after the end of their aepws session (B41)
	Stalled      int64            // sockets closed for not reading
	Held         int64            // times that a socket's input had to wait
	Stored       uint64           // events
	StoredBytes  uint64           // bytes of their texts
	Duplicates   uint64           // events already in the log (B56)
	Conflicts    uint64           // ids that were taken by another event (B56)

	Commits        uint64        // groups of requests that were committed
	CommitRequests uint64        // requests in these
	CommitTime     time.Duration // of all commits together
	LongestCommit  time.Duration
	Evicted        uint64 // events that have left the log (B62)
	DeadLetters    uint64 // stored (B58)
	Busy           uint64 // times that the log had no room
	Failed         uint64 // requests that failed for the disk or the database

	Created            int64 // subscriptions
	Delivered          int64 // events, once for each subscription and sending
	Replayed           int64 // of them, in replays (B52)
	Redelivered        int64 // of them, redeliveries (B58)
	Dropped            int64 // events that best_effort subscriptions skipped (B60)
	TooSlow            int64 // subscriptions whose next event had left the log (B60)
	LogFailed          int64 // subscriptions ended because the log failed
	Pages              int64 // read from the log
	LettersSkipped     int64 // dead letters that were only counted (B58)
	LettersUndelivered int64 // dead letters that a subscription had no room for

	// Gauges.
	Subscriptions int64
	Connections   int64 // open sockets
	Sessions      int64 // of them, READY
	Pending       int64 // appends without an answer
	BusyBytes     int64 // of events that wait for room in the log's queue
	QueuedWrites  int   // requests that wait for the writer
	QueuedBytes   int64 // bytes of these
	KeptEvents    int64
	KeptBytes     int64
	FileBytes     int64 // size of the database
	WALBytes      int64 // size of its write-ahead log
	Newest        int64 // highest number assigned (B51)
	EvictedSeq    int64 // highest number that has left the log
}

var aepwsScalars = []scalar[AEPWSStats]{
	{"sluice_aepws_connected_total", "Connections opened.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Connected) }},
	{"sluice_aepws_published_total", "Events submitted to the event log.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Published) }},
	{"sluice_aepws_acknowledged_total", "Events acknowledged to their publishers.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Acknowledged) }},
	{"sluice_aepws_rejected_total", "Events and requests answered with event.rejected. A rise points to a faulty client.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Rejected) }},
	{"sluice_aepws_discarded_total", "Messages discarded because their session had ended.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Discarded) }},
	{"sluice_aepws_stalled_total", "Connections closed because they read nothing for 10 s.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Stalled) }},
	{"sluice_aepws_held_total", "Times that reading from a connection was paused.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Held) }},
	{"sluice_aepws_events_total", "New events stored.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Stored) }},
	{"sluice_aepws_event_bytes_total", "Bytes of new events stored.", isCounter, func(s *AEPWSStats) float64 { return float64(s.StoredBytes) }},
	{"sluice_aepws_duplicates_total", "Published events that were already stored. This is normal after reconnects.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Duplicates) }},
	{"sluice_aepws_conflicts_total", "Events refused because a different event has the same id.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Conflicts) }},
	{"sluice_aepws_commits_total", "Database commits.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Commits) }},
	{"sluice_aepws_commit_requests_total", "Write requests committed. Several can share a commit.", isCounter, func(s *AEPWSStats) float64 { return float64(s.CommitRequests) }},
	{"sluice_aepws_commit_seconds_total", "Time spent in commits.", isCounter, func(s *AEPWSStats) float64 { return s.CommitTime.Seconds() }},
	{"sluice_aepws_commit_longest_seconds", "Longest commit since the start.", isGauge, func(s *AEPWSStats) float64 { return s.LongestCommit.Seconds() }},
	{"sluice_aepws_evicted_total", "Events deleted by the retention limits.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Evicted) }},
	{"sluice_aepws_dead_letters_total", "Dead letters stored.", isCounter, func(s *AEPWSStats) float64 { return float64(s.DeadLetters) }},
	{"sluice_aepws_busy_total", "Times that the write queue was full.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Busy) }},
	{"sluice_aepws_failed_total", "Requests that failed with a disk or database error.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Failed) }},

	{"sluice_aepws_subscriptions_total", "Subscriptions that were created.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Created) }},
	{"sluice_aepws_deliveries_total", "Events sent to subscriptions, including replays and redeliveries.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Delivered) }},
	{"sluice_aepws_replayed_total", "Events sent in replays.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Replayed) }},
	{"sluice_aepws_redelivered_total", "Events sent again because they were not acknowledged.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Redelivered) }},
	{"sluice_aepws_dropped_total", "Events dropped for slow best_effort subscriptions.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Dropped) }},
	{"sluice_aepws_too_slow_total", "Subscriptions that fell so far behind that their next event was already deleted.", isCounter, func(s *AEPWSStats) float64 { return float64(s.TooSlow) }},
	{"sluice_aepws_log_failed_total", "Subscriptions ended because the log could not be read.", isCounter, func(s *AEPWSStats) float64 { return float64(s.LogFailed) }},
	{"sluice_aepws_pages_total", "Pages read from disk, for replays and for subscriptions that have fallen behind the events in memory.", isCounter, func(s *AEPWSStats) float64 { return float64(s.Pages) }},
	{"sluice_aepws_dead_letters_unmade_total", "Failed deliveries for which no dead letter was stored.", isCounter, func(s *AEPWSStats) float64 { return float64(s.LettersSkipped) }},
	{"sluice_aepws_dead_letters_unheard_total", "Dead letters not delivered because the subscription's queue was full.", isCounter, func(s *AEPWSStats) float64 { return float64(s.LettersUndelivered) }},

	{"sluice_aepws_subscriptions", "Active subscriptions.", isGauge, func(s *AEPWSStats) float64 { return float64(s.Subscriptions) }},
	{"sluice_aepws_connections", "Open connections. At AEPWS_MAX_CONNECTIONS, new ones get 503.", isGauge, func(s *AEPWSStats) float64 { return float64(s.Connections) }},
	{"sluice_aepws_sessions", "Sessions that are ready.", isGauge, func(s *AEPWSStats) float64 { return float64(s.Sessions) }},
	{"sluice_aepws_pending_appends", "Events waiting to be stored.", isGauge, func(s *AEPWSStats) float64 { return float64(s.Pending) }},
	{"sluice_aepws_busy_bytes", "Bytes of events waiting for room in the write queue.", isGauge, func(s *AEPWSStats) float64 { return float64(s.BusyBytes) }},
	{"sluice_aepws_queued_writes", "Write requests waiting for a commit.", isGauge, func(s *AEPWSStats) float64 { return float64(s.QueuedWrites) }},
	{"sluice_aepws_queued_bytes", "Bytes waiting for a commit.", isGauge, func(s *AEPWSStats) float64 { return float64(s.QueuedBytes) }},
	{"sluice_aepws_kept_events", "Events kept for replay.", isGauge, func(s *AEPWSStats) float64 { return float64(s.KeptEvents) }},
	{"sluice_aepws_kept_bytes", "Bytes of the events kept.", isGauge, func(s *AEPWSStats) float64 { return float64(s.KeptBytes) }},
	{"sluice_aepws_file_bytes", "Size of the database.", isGauge, func(s *AEPWSStats) float64 { return float64(s.FileBytes) }},
	{"sluice_aepws_wal_bytes", "Size of the write-ahead log. If it only grows, a reader is blocking checkpoints.", isGauge, func(s *AEPWSStats) float64 { return float64(s.WALBytes) }},
	{"sluice_aepws_last_seq", "Highest sequence number assigned.", isGauge, func(s *AEPWSStats) float64 { return float64(s.Newest) }},
	{"sluice_aepws_evicted_seq", "Highest sequence number deleted. Subscribers can resume from here on.", isGauge, func(s *AEPWSStats) float64 { return float64(s.EvictedSeq) }},
}

var aepwsReasons = []byReason[AEPWSStats]{
	{"sluice_aepws_refused_total", "Handshakes refused, for example for their token or origin.", func(s *AEPWSStats) map[string]int64 { return s.Refused }},
	{"sluice_aepws_sessions_total", "Session lifecycle events: opened, or how a session ended. pong_timeout and lost point to the network; for internal_fault, see the log.", func(s *AEPWSStats) map[string]int64 { return s.Records }},
}
