package admin

import "time"

// SyncStats is a snapshot of the sync surface. Counters start with the process.
type SyncStats struct {
	// Counters.
	Requests       int64
	Pages          int64            // sent in response to pulls and waits
	Refused        map[string]int64 // by error code; no zero entries
	Pushes         uint64           // stored, including those with only duplicates
	Duplicates     uint64           // pushed events that were already stored
	Events         uint64           // pushed events that were new
	EventBytes     uint64           // bytes of the new events
	Blobs          uint64           // chunks stored
	BlobBytes      uint64           // bytes of these
	Commits        uint64           // groups of requests that were committed
	CommitRequests uint64           // requests in these
	CommitTime     time.Duration    // of all commits together
	LongestCommit  time.Duration
	// DeletedBlobs and DeletedBlobBytes count chunks that devices deleted.
	DeletedBlobs, DeletedBlobBytes uint64
	// CompactedEvents and CompactedBytes were removed by compaction. Slices counts
	// its transactions, and those that delete closed owners' rows.
	CompactedEvents, CompactedBytes uint64
	Slices, Checkpoints             uint64

	// Gauges.
	Waiting      int64 // devices that wait for events (S52)
	SpoolBytes   int64 // of push bodies on disk (S20a)
	LentBytes    int64 // of large answers that readers have not taken yet
	QueuedWrites int   // requests that wait for the writer
	QueuedBytes  int64 // bytes of these
	WALBytes     int64 // size of the write-ahead log
	StoredBytes  int64 // of all owners
	Owners       int64
	LastSeq      int64 // newest sequence number issued
}

var syncScalars = []scalar[SyncStats]{
	{"sluice_sync_requests_total", "Requests on the sync relay's paths.", isCounter, func(s *SyncStats) float64 { return float64(s.Requests) }},
	{"sluice_sync_pages_total", "Pages of events sent to devices.", isCounter, func(s *SyncStats) float64 { return float64(s.Pages) }},
	{"sluice_sync_pushes_total", "Pushes stored.", isCounter, func(s *SyncStats) float64 { return float64(s.Pushes) }},
	{"sluice_sync_events_total", "New events stored.", isCounter, func(s *SyncStats) float64 { return float64(s.Events) }},
	{"sluice_sync_event_bytes_total", "Bytes of new events stored.", isCounter, func(s *SyncStats) float64 { return float64(s.EventBytes) }},
	{"sluice_sync_duplicates_total", "Pushed events that were already stored. Expect many while devices repair a restored relay.", isCounter, func(s *SyncStats) float64 { return float64(s.Duplicates) }},
	{"sluice_sync_blobs_total", "Chunks of blobs stored.", isCounter, func(s *SyncStats) float64 { return float64(s.Blobs) }},
	{"sluice_sync_blob_bytes_total", "Bytes of chunks stored.", isCounter, func(s *SyncStats) float64 { return float64(s.BlobBytes) }},
	{"sluice_sync_deleted_blobs_total", "Chunks deleted by devices.", isCounter, func(s *SyncStats) float64 { return float64(s.DeletedBlobs) }},
	{"sluice_sync_deleted_blob_bytes_total", "Bytes of chunks deleted by devices.", isCounter, func(s *SyncStats) float64 { return float64(s.DeletedBlobBytes) }},
	{"sluice_sync_commits_total", "Database commits.", isCounter, func(s *SyncStats) float64 { return float64(s.Commits) }},
	{"sluice_sync_commit_requests_total", "Write requests committed. Several can share a commit.", isCounter, func(s *SyncStats) float64 { return float64(s.CommitRequests) }},
	{"sluice_sync_commit_seconds_total", "Time spent in commits.", isCounter, func(s *SyncStats) float64 { return s.CommitTime.Seconds() }},
	{"sluice_sync_commit_longest_seconds", "Longest commit since the start.", isGauge, func(s *SyncStats) float64 { return s.LongestCommit.Seconds() }},
	{"sluice_sync_compacted_events_total", "Events deleted by compaction.", isCounter, func(s *SyncStats) float64 { return float64(s.CompactedEvents) }},
	{"sluice_sync_compacted_bytes_total", "Bytes freed by compaction.", isCounter, func(s *SyncStats) float64 { return float64(s.CompactedBytes) }},
	{"sluice_sync_slices_total", "Transactions that compacted streams or deleted the data of closed owners.", isCounter, func(s *SyncStats) float64 { return float64(s.Slices) }},
	{"sluice_sync_checkpoints_total", "Checkpoints of the write-ahead log.", isCounter, func(s *SyncStats) float64 { return float64(s.Checkpoints) }},

	{"sluice_sync_waiting_devices", "Devices in a long poll. At 20,000, further ones get 429.", isGauge, func(s *SyncStats) float64 { return float64(s.Waiting) }},
	{"sluice_sync_spool_bytes", "Bytes of push bodies in temporary files.", isGauge, func(s *SyncStats) float64 { return float64(s.SpoolBytes) }},
	{"sluice_sync_lent_bytes", "Bytes of large responses that clients have not read yet. At 256 MiB, other readers get 503.", isGauge, func(s *SyncStats) float64 { return float64(s.LentBytes) }},
	{"sluice_sync_queued_writes", "Write requests waiting for a commit.", isGauge, func(s *SyncStats) float64 { return float64(s.QueuedWrites) }},
	{"sluice_sync_queued_bytes", "Bytes waiting for a commit.", isGauge, func(s *SyncStats) float64 { return float64(s.QueuedBytes) }},
	{"sluice_sync_wal_bytes", "Size of the write-ahead log. Above 128 MiB, a reader such as a backup is blocking checkpoints.", isGauge, func(s *SyncStats) float64 { return float64(s.WALBytes) }},
	{"sluice_sync_stored_bytes", "Bytes stored for all owners, limited by MAX_TOTAL_BYTES.", isGauge, func(s *SyncStats) float64 { return float64(s.StoredBytes) }},
	{"sluice_sync_owners", "Owners, including closed ones, limited by MAX_OWNERS.", isGauge, func(s *SyncStats) float64 { return float64(s.Owners) }},
	{"sluice_sync_last_seq", "Newest sequence number issued.", isGauge, func(s *SyncStats) float64 { return float64(s.LastSeq) }},
}

var syncReasons = []byReason[SyncStats]{
	{"sluice_sync_refused_total", "Requests refused, by error code: for example busy (the disk or the writer is behind), relay_full or internal (a disk error).", func(s *SyncStats) map[string]int64 { return s.Refused }},
}
