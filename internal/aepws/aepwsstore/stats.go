package aepwsstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Stats are counters since the start, and gauges, for metrics.
type Stats struct {
	// Opened reports whether there is a database. Without one the gauges are 0.
	Opened bool
	// FileBytes and WALBytes are the sizes of the database and WAL files.
	FileBytes, WALBytes int64
	// Groups counts commits, Requests the requests in them, and CommitTime their
	// total duration. MaxGroup and MaxCommit are the largest and the longest.
	Groups, Requests uint64
	MaxGroup         int
	CommitTime       time.Duration
	MaxCommit        time.Duration
	// Events and EventBytes count stored events and their text. Duplicates were
	// already stored; Conflicts failed with ErrDuplicateID.
	Events, EventBytes, Duplicates, Conflicts uint64
	// Evicted counts evicted events, Slices the transactions run only for that.
	Evicted, Slices uint64
	// DeadLetters counts all dead letters stored, Dead those still retained.
	DeadLetters uint64
	Dead        int64
	// Checkpoints excludes SQLite's automatic ones.
	Checkpoints uint64
	// QueueCount and QueueBytes measure the queue, including the open group.
	QueueCount int
	QueueBytes int64
	// Busy counts failures due to a full queue or another process's lock, Failed
	// those due to the disk or the database.
	Busy, Failed uint64
	Log          State
}

// counts backs Stats. Only the writer changes the fields, except for those on
// the last line.
type counts struct {
	events, eventBytes, duplicates atomic.Uint64
	evicted, slices, deadLetters   atomic.Uint64
	dead                           atomic.Int64
	busy, failed, conflicts        atomic.Uint64
}

// afterCommit counts what a transaction has changed.
func (c *counts) afterCommit(before, after *counters, fresh []Stored, duplicates uint64) {
	c.duplicates.Add(duplicates)
	for i := range fresh {
		c.eventBytes.Add(uint64(len(fresh[i].Text)))
	}
	c.events.Add(uint64(len(fresh)))
	c.evicted.Add(uint64(after.evicted - before.evicted)) // numbers are dense (AEPWSSTORE-2)
	c.deadLetters.Add(uint64(after.deadLast - before.deadLast))
	c.publish(after)
}

func (c *counts) publish(n *counters) { c.dead.Store(n.dead) }

func (c *counts) failure(err error) {
	switch {
	case err == nil, errors.Is(err, ErrStopped), errors.Is(err, ErrInvalid), errors.Is(err, ErrEvicted), errors.Is(err, ErrWithdrawn):
	case errors.Is(err, ErrDuplicateID):
		c.conflicts.Add(1)
	case errors.Is(err, ErrBusy):
		c.busy.Add(1)
	default:
		c.failed.Add(1)
	}
}

// Stats is a snapshot of counters and gauges. It costs two stats of files and a
// short lock.
func (l *Log) Stats() Stats {
	c, w := &l.stats, l.writes.Stats()
	st := Stats{
		Opened: l.opened.Load() != nil,
		Groups: w.Groups, Requests: w.Requests, MaxGroup: w.MaxGroup, CommitTime: w.CommitTime, MaxCommit: w.MaxCommit,
		Events: c.events.Load(), EventBytes: c.eventBytes.Load(),
		Duplicates: c.duplicates.Load(), Conflicts: c.conflicts.Load(),
		Evicted: c.evicted.Load(), Slices: c.slices.Load(),
		DeadLetters: c.deadLetters.Load(), Dead: c.dead.Load(),
		Checkpoints: w.Checkpoints, Busy: c.busy.Load(), Failed: c.failed.Load(),
		Log: l.State(),
	}
	st.QueueCount, st.QueueBytes = l.writes.Load()
	if st.Opened {
		st.FileBytes, st.WALBytes = sqldb.Size(l.cfg.Path), sqldb.Size(l.cfg.Path+"-wal")
	}
	return st
}

// TakeLoad returns the load and resets its longest commit.
func (l *Log) TakeLoad() sqldb.Load { return l.writes.TakeLoad(l.stats.events.Load()) }
