package aepwsstore

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Log is the durable event log, whose file is made when something is first
// stored. Any goroutine may call its methods; see the package for those that
// block.
type Log struct {
	// Immutable after construction.
	cfg       Config
	writes    *sqldb.Writer[request]
	done      chan struct{}   // closed when the writer has ended
	refreshes chan chan error // calls of Refresh
	start     func()          // starts the writer, once

	// Atomic.
	opened atomic.Pointer[sqldb.DB]
	failed atomic.Pointer[error] // why the database cannot be written
	state  atomic.Pointer[State]
	stats  counts

	sweptWAL atomic.Bool // see sweepWAL

	// closed is written once, inside closing.
	closing sync.Once
	closed  error
}

// Open is New followed by Start.
func Open(cfg Config) (*Log, error) {
	l, err := New(cfg)
	if err == nil {
		l.Start()
	}
	return l, err
}

// New opens the database if it exists, and otherwise waits for the first
// append. Errors: ErrUnreadable, ErrNewerSchema, ErrBusy, and file system
// errors; the file is left as it is.
func New(cfg Config) (*Log, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	l := &Log{cfg: cfg, done: make(chan struct{}), refreshes: make(chan chan error)}
	l.writes = sqldb.NewWriter(sqldb.NewQueue[request](cfg.QueueCount, cfg.QueueBytes, ErrStopped), cfg.GroupCount)
	l.state.Store(&State{})
	w := newWriter(l)
	there, err := exists(cfg.Path)
	if err == nil && there {
		err = w.open()
	}
	if err != nil {
		return nil, err
	}
	l.start = sync.OnceFunc(func() { go w.run() })
	return l, nil
}

// Start starts the writer's goroutine. Until then State does not change and no
// event is passed to a callback. Further calls do nothing.
func (l *Log) Start() { l.start() }

// exists reports whether there is a database to open. An inaccessible directory
// counts as no database; the first write reports the error.
func exists(path string) (bool, error) {
	if err := schema.CheckOrphanWAL(path); err != nil {
		return false, err
	}
	found, err := sqldb.Exists(path)
	if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.ENOTDIR) {
		return false, fmt.Errorf("event log: opening %s: %w", path, err)
	}
	return found, nil
}

// Append stores the event unless it is a duplicate (B56), and calls done once.
// ErrInvalid, ErrStopped and ErrBusy for a full queue are reported before
// Append returns. Otherwise the log takes ownership of the event's text, and
// done runs on the writer's goroutine: after the commit (AEPWSSTORE-1), or with
// ErrDuplicateID, ErrWithdrawn, ErrDiskFull, ErrBusy, ErrTakenAway, ErrStopped or
// a file system error. Append takes only a short lock.
func (l *Log) Append(e Event, done func(Result, error)) {
	err := e.check()
	if err == nil {
		r := &appendRequest{event: e, done: done}
		err = l.writes.Put(r, r.bytes())
	}
	if err != nil {
		l.stats.failure(err)
		done(Result{}, err)
	}
}

// DeadLetter stores d and drops the oldest dead letters beyond MaxDeadLetters
// or MaxDeadLetterBytes (B58). It queues, answers and fails like Append.
func (l *Log) DeadLetter(d DeadLetter, done func(error)) {
	err := d.check()
	if err == nil {
		r := &deadRequest{letter: d, done: done}
		err = l.writes.Put(r, r.bytes())
	}
	if err != nil {
		l.stats.failure(err)
		done(err)
	}
}

// State returns the state as of the last commit, without blocking. A concurrent
// reader may see a commit's events slightly earlier.
func (l *Log) State() State { return *l.state.Load() }

// Newest returns State().Newest (H in B51).
func (l *Log) Newest() int64 { return l.state.Load().Newest }

// Close waits for the current commit and reads, and closes the database. Queued
// and later requests fail with ErrStopped. Close may be called more than once,
// but not from a callback.
func (l *Log) Close() error {
	l.closing.Do(func() {
		l.writes.Stop()
		l.Start() // the writer fails the queued requests
		<-l.done
		if d := l.opened.Load(); d != nil {
			l.closed = d.Close()
		}
	})
	return l.closed
}
