package admin

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/aep/push"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/surface/report"
	"github.com/sluice-relay/sluice/internal/sync"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// surfaceMetrics has the metrics of all surfaces, with another value in each.
func surfaceMetrics() (m report.Metrics) {
	m.Refusals(map[string]int64{"cap": 5})
	m.Commits("sync", 905, 906*time.Second)
	aep.Metrics(&m,
		aepserver.Counters{
			Counters:    hub.Counters{EventsRefused: 109, RateRefused: 6},
			Traffic:     store.Traffic{EventsIn: 108, CursorGaps: 191, PagesRead: 192},
			Disconnects: map[string]int64{"hard": 1, "stalled": 2}, Claims: 121,
		},
		aep.Usage{
			Counts:         listing.Counts{Sessions: 113, Streams: 118, Connections: 119, Subscribers: 120},
			BufferedEvents: 114, BufferedBytes: 115, BufferLimit: 902,
			CatchUp: report.CatchUp{Readers: 931, NotGaining: 932, Lag: 933 * time.Second},
			Holds:   []hub.Hold{{Fleet: "blue", For: hub.HeldForEvents, Times: 193, Duration: 194 * time.Second}},
		})
	aep.CacheMetrics(&m, history.CacheStats{Bytes: 3 << 20, BlocksLoaded: 2, BatchesRead: 280, EventsParsed: 7000, EventsTested: 28000})
	aep.HistoryMetrics(&m,
		history.Stats{Applied: 801, WaitingBytes: 802, Batches: 803, Records: 804, AppendErrors: 805, Timeouts: 806, Refused: 807, Resets: 808, Damaged: 813, DroppedEarly: 814, Saves: 815, SaveFailures: 816, Overtaken: true, SaveFailing: true, Reach: 817 * time.Second, StalledFor: 809 * time.Second},
		history.State{MaxBytes: 810, MaxAge: 811 * time.Second})
	aep.WALMetrics(&m, historystore.WAL{Bytes: 818, Full: true})
	aep.IngestMetrics(&m, store.IngestState{CommitWait: 12 * time.Millisecond, Window: 2400, Bottleneck: store.LogBottleneck}, report.NATS)
	aep.SummaryMetrics(&m, 831, 0.75, true)
	aep.KeptMetrics(&m, keeper.Stats{Open: 841, Answered: 842, Waiting: 843, RefusedKeys: 844, UsedBytes: 845, BudgetBytes: 846})
	aep.PushMetrics(&m, push.Counters{Devices: 821, Sent: 822, Failed: 823, Gone: 824, Dropped: 825})
	aep.ClusterMetrics(&m, 2, 3, 812*time.Second)
	aep.NATSMetrics(&m, true, true)
	aep.BucketMetrics(&m, history.Stats{HasBucket: true, BucketFull: true}, true)
	sync.Metrics(&m,
		syncserver.Counters{
			Requests: 301, Pages: 302, Refused: map[string]int64{"busy": 7, "relay_full": 8}, Waiting: 315, SpoolBytes: 316, LentBytes: 323,
		},
		syncStats())
	aepws.Metrics(&m,
		aepwsserver.Counters{
			Connected: 501, Refused: map[string]int64{"token": 14}, Records: map[string]int64{"lost": 15, "opened": 16},
			Published: 502, Acknowledged: 503, Rejected: 504, Discarded: 505, Stalled: 506, Held: 507,
			Connections: 518, Sessions: 519, Pending: 520, BusyBytes: 521,
			Deliveries: aepwsserver.Deliveries{
				Created: 530, Delivered: 531, Replayed: 532, Redelivered: 533, Dropped: 534, TooSlow: 535, Failed: 536,
				Pages: 537, LettersSkipped: 538, LettersUndelivered: 539, Subscriptions: 540,
			},
		},
		aepwsStats())
	firehose.Metrics(&m,
		firehoseserver.Counters{
			Connected: 401, TooSlow: 402, Future: 403, Outdated: 404, Stalled: 405, Unanswered: 406, Published: 407,
			Refused: map[string]int64{"cursor": 9, "not-listening": 10}, Tolerated: map[string]int64{"nsid": 2}, Consumers: 408,
		},
		firehose.Held{Frames: 409, Bytes: 410, Unsynced: 411, LastSeq: 412, OutdatedSeq: 413},
		upstream.Stats{PublishFailures: 416, Writes: 417, WriteFailures: 418, Hosts: []upstream.HostStats{
			{
				Hostname: "a.example", Connected: true, LastSeq: 419, Frames: 410, Published: 415,
				Dropped: map[string]int64{"old_rev": 10}, Mismatches: map[string]int64{"since": 12},
				Tolerated: map[string]int64{"nsid": 3}, Gaps: map[string]int64{"no_cursor": 14},
			},
			{
				Hostname: "localhost:2583", LastSeq: -1, Frames: 4,
				Dropped: map[string]int64{"old_rev": 1}, Failures: map[string]int64{"lost": 13},
			},
		}})
	return m
}

func syncStats() (s syncstore.Stats) {
	s.Pushes, s.Duplicates, s.Events, s.EventBytes, s.Blobs, s.BlobBytes = 303, 304, 305, 306, 307, 308
	s.DeletedBlobs, s.DeletedBlobBytes = 351, 352
	s.Groups, s.Requests, s.CommitTime, s.MaxCommit = 309, 310, 1250*time.Millisecond, 750*time.Millisecond
	s.CompactedEvents, s.CompactedBytes, s.Slices, s.Checkpoints = 311, 312, 313, 314
	s.QueueCount, s.QueueBytes, s.WALBytes, s.TotalBytes, s.Owners, s.LastSeq = 317, 318, 319, 320, 321, 322
	return s
}

func aepwsStats() (s aepwsstore.Stats) {
	s.Events, s.EventBytes, s.Duplicates, s.Conflicts = 508, 509, 510, 511
	s.Groups, s.Requests, s.CommitTime, s.MaxCommit = 512, 513, 2250*time.Millisecond, 250*time.Millisecond
	s.Evicted, s.DeadLetters, s.Busy, s.Failed, s.QueueCount, s.QueueBytes = 514, 515, 516, 517, 522, 523
	s.Log.Events, s.Log.Bytes, s.FileBytes, s.WALBytes, s.Log.Newest, s.Log.Evicted = 524, 525, 526, 527, 528, 529
	return s
}
