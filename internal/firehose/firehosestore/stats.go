package firehosestore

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
	// The number of commits, their total duration and the longest.
	Commits    uint64
	CommitTime time.Duration
	MaxCommit  time.Duration
	// Repos and Cursors count the rows written by batches, including updates.
	Repos, Cursors uint64
	// Checkpoints excludes SQLite's automatic ones.
	Checkpoints uint64
	// Busy counts failures due to another process's lock, Failed those due to the
	// disk or the database. Neither counts invalid input.
	Busy, Failed uint64
}

// counts are the sources of Stats. All are atomic; max is written with Store.mu
// held.
type counts struct {
	peak sqldb.Peak

	commits, repos, cursors, checkpoints, busy, failed atomic.Uint64
	total, max                                         atomic.Int64
}

func (c *counts) committed(took time.Duration) {
	c.peak.Observe(took)
	c.commits.Add(1)
	c.total.Add(int64(took))
	c.max.Store(max(c.max.Load(), int64(took)))
}

func (c *counts) failure(err error) {
	switch {
	case err == nil, errors.Is(err, ErrStopped), errors.Is(err, ErrInvalid), errors.Is(err, ErrUnknownHost):
	case errors.Is(err, ErrBusy):
		c.busy.Add(1)
	default:
		c.failed.Add(1)
	}
}

// Stats returns the counters and gauges. It stats two files and takes no lock.
func (s *Store) Stats() Stats {
	c := &s.stats
	st := Stats{
		Opened:  s.opened.Load() != nil,
		Commits: c.commits.Load(), CommitTime: time.Duration(c.total.Load()), MaxCommit: time.Duration(c.max.Load()),
		Repos: c.repos.Load(), Cursors: c.cursors.Load(), Checkpoints: c.checkpoints.Load(),
		Busy: c.busy.Load(), Failed: c.failed.Load(),
	}
	if st.Opened {
		st.FileBytes, st.WALBytes = sqldb.Size(s.cfg.Path), sqldb.Size(s.cfg.Path+"-wal")
	}
	return st
}

// TakeLoad returns the load and resets its longest commit.
func (s *Store) TakeLoad() sqldb.Load {
	return sqldb.Load{Commits: s.stats.commits.Load(), LongestCommit: s.stats.peak.Take()}
}
