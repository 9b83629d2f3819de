package syncstore

import (
	"errors"
	"sync/atomic"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// counts are the sources of Stats. All are atomic; the writer adds, anyone
// reads.
type counts struct {
	pushes, duplicates, events, eventBytes atomic.Uint64
	blobs, blobBytes                       atomic.Uint64
	deletedBlobs, deletedBlobBytes         atomic.Uint64
	busy, full, failed                     atomic.Uint64
	compactedEvents, compactedBytes        atomic.Uint64
	slices                                 atomic.Uint64
	totalBytes, owners, lastSeq            atomic.Int64
}

func (c *counts) pushed(r PushResult, bytes int64) {
	c.pushes.Add(1)
	c.events.Add(uint64(r.Accepted))
	c.duplicates.Add(uint64(r.Duplicate))
	c.eventBytes.Add(uint64(bytes))
}

func (c *counts) blob(stored bool, bytes int) {
	if stored {
		c.blobs.Add(1)
		c.blobBytes.Add(uint64(bytes))
	}
}

func (c *counts) compacted(events, bytes int64) {
	c.compactedEvents.Add(uint64(events))
	c.compactedBytes.Add(uint64(bytes))
}

// publish makes the committed counters visible to readers.
func (c *counts) publish(n counters) {
	c.totalBytes.Store(n.total)
	c.owners.Store(n.owners)
	c.lastSeq.Store(n.last)
}

func (c *counts) failure(err error) {
	switch {
	case err == nil, errors.Is(err, ErrStopped):
	case errors.Is(err, ErrBusy):
		c.busy.Add(1)
	case errors.Is(err, ErrQuota), errors.Is(err, ErrRelayFull):
		c.full.Add(1)
	case sqldb.FromSQLite(err), errors.Is(err, ErrTakenAway):
		c.failed.Add(1)
	}
}

// Stats is a snapshot of counters and gauges. It costs one stat of a file.
func (s *Store) Stats() Stats {
	if s.db.Load() == nil {
		return Stats{}
	}
	c, w := &s.stats, s.writes.Stats()
	st := Stats{
		Pushes: c.pushes.Load(), Duplicates: c.duplicates.Load(),
		Events: c.events.Load(), EventBytes: c.eventBytes.Load(),
		Blobs: c.blobs.Load(), BlobBytes: c.blobBytes.Load(),
		DeletedBlobs: c.deletedBlobs.Load(), DeletedBlobBytes: c.deletedBlobBytes.Load(),
		Groups: w.Groups, Requests: w.Requests, MaxGroup: w.MaxGroup, CommitTime: w.CommitTime, MaxCommit: w.MaxCommit,
		Busy: c.busy.Load(), Full: c.full.Load(), Failed: c.failed.Load(),
		CompactedEvents: c.compactedEvents.Load(), CompactedBytes: c.compactedBytes.Load(),
		Slices: c.slices.Load(), Checkpoints: w.Checkpoints,
		TotalBytes: c.totalBytes.Load(), Owners: c.owners.Load(), LastSeq: c.lastSeq.Load(),
	}
	st.QueueCount, st.QueueBytes = s.writes.Load()
	st.WALBytes = sqldb.Size(s.cfg.Path + "-wal")
	return st
}

// TakeLoad returns the load and resets its longest commit.
func (s *Store) TakeLoad() sqldb.Load { return s.writes.TakeLoad(s.stats.events.Load()) }
