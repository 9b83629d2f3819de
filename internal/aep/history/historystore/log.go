package historystore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// FileName is the name of the log in the data directory.
const FileName = "history.db"

// busyTimeout bounds one wait for another process's write lock.
const busyTimeout = 2 * time.Second

// writerCacheKiB holds the pages of a commit. The writer does not read its rows again, so a
// larger cache would only spread them over memory that the processor has to fetch.
const writerCacheKiB = 2048

var errClosed = errors.New("the history is closed")

// Config configures a Log. Only Path is required.
type Config struct {
	Path     string
	MaxBytes int64         // unpacked; 0 for no limit
	MaxAge   time.Duration // 0 for no limit
	// NoSync acknowledges appends before they are on the disk. They survive a
	// crash of the process; a power cut may lose the latest ones.
	NoSync bool
	Logger *slog.Logger
	// Readers is how many calls of Read get a connection of their own.
	Readers int
	// Squeezed is told of a fleet that has lost events because it held most. It must not block.
	Squeezed func(fleet string)
	// OnLoss is told that nothing can be stored until a restart (loss.go). It must not block.
	OnLoss func(error)

	PollInterval   time.Duration                   // between looks for other relays' rows, default 50 ms
	UpkeepInterval time.Duration                   // between rounds of background work, default 1 s
	Now            func() time.Time                // default time.Now
	FreeBytes      func(dir string) (int64, error) // of the volume; default platform.FreeBytes
}

// Log implements history.Log.
type Log struct {
	// Immutable after construction.
	cfg     Config
	db      *sqldb.DB
	start   *sqldb.ReadAhead // ends when a follower has first read the log to its end
	boot    string
	wake    chan struct{} // holds one token to wake the background goroutine
	stop    context.CancelFunc
	stopped chan struct{}

	latest  atomic.Pointer[appended]
	view    atomic.Pointer[view] // of the latest read
	failure atomic.Pointer[error]
	guard   guard
	records records

	// Atomic, as of the latest append.
	appendWork atomic.Int64 // nanoseconds
	room       atomic.Int64 // see sqldb.DB.Room

	saveWait atomic.Int64 // nanoseconds, of the latest part of a save

	// Guarded by writing, as is the write side of db.
	writing    chanlock.Mutex
	closed     bool
	isRaised   bool
	attempt    attempt
	committed  committedTotals
	loss       loss
	probeBytes int64     // the size of the latest append that failed
	trimmedAt  time.Time // of the first trim since the WAL was emptied, or zero
	warnedAt   time.Time // of a full disk
}

// Open opens or creates the file and its directory.
func Open(cfg Config) (*Log, error) {
	cfg.PollInterval = cmp.Or(cfg.PollInterval, 50*time.Millisecond)
	cfg.UpkeepInterval = cmp.Or(cfg.UpkeepInterval, time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Squeezed == nil {
		cfg.Squeezed = func(string) {}
	}
	if cfg.OnLoss == nil {
		cfg.OnLoss = func(error) {}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	l := &Log{cfg: cfg, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
	l.records.log = l
	l.trimmedAt = cfg.Now() // a crash may have left trimmed rows in the WAL
	l.latest.Store(&appended{superseded: make(chan struct{})})
	l.start = sqldb.NewReadAhead(cfg.Path)
	if err := l.openFile(); err != nil {
		return nil, fmt.Errorf("open %s: %w", cfg.Path, schema.Explain(err))
	}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.readMark()
	l.tryRaise(ctx)                   // also marks a loss; every later write tries again
	_ = l.retain(ctx)                 // before the recovery; upkeep retries and logs a failure
	_ = (&forgetter{log: l}).run(ctx) // likewise
	l.room.Store(l.db.Room())
	go l.upkeep(ctx)
	return l, nil
}

func (l *Log) openFile() (err error) {
	path := l.cfg.Path
	if err := errors.Join(schema.CheckOrphanWAL(path), sqldb.MakeDir(filepath.Dir(path))); err != nil {
		return err
	}
	sqldb.Create(path, 0o600) // SQLite would make the file readable by everyone
	o := sqldb.Options{
		Path: path, Busy: busyTimeout, Turnstile: true, ErrClosed: errClosed, FreeBytes: l.cfg.FreeBytes,
		Readers: 2 + l.cfg.Readers, ReaderCacheKiB: 256, WriterCacheKiB: writerCacheKiB, Logger: l.cfg.Logger,
		OnLoss: l.noteLoss, BeforeCut: func() error { return writeNote(l.notePath()) },
	}
	if l.cfg.NoSync {
		o.Synchronous = "NORMAL"
	}
	l.db, err = sqldb.OpenDB(o, func(db *sqldb.DB) (err error) {
		if l.boot, err = prepare(db); err != nil {
			return err
		}
		if l.isRaised, err = isRaised(db.Writer); err != nil {
			return err
		}
		return l.findLoss()
	})
	return err
}

// State implements history.Log.
func (l *Log) State(context.Context) (history.State, error) {
	s := history.State{Boot: l.boot, MaxBytes: l.cfg.MaxBytes, MaxAge: l.cfg.MaxAge}
	err := l.readView(func(_ *sqldb.Conn, v *view) error {
		s.First = v.trimmed + 1
		s.Last = v.last
		s.Drops = v.drops
		return nil
	})
	return s, err
}

// Failure returns why the log cannot be written, or nil. The log retries by
// itself, so a failure clears without any append.
func (l *Log) Failure() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// WAL describes the write-ahead log, which grows for as long as another process reads
// one state of the file, as a backup does.
type WAL struct {
	Bytes int64 // of its file
	Full  bool  // such a read has used up its room, so appends fail (R853)
}

// WAL asks the file system, so loops must not call it.
func (l *Log) WAL() WAL {
	return WAL{Bytes: sqldb.Size(l.cfg.Path + "-wal"), Full: errors.Is(l.Failure(), sqldb.ErrLongRead)}
}

// Close closes the file. An unfinished deletion continues after the next Open.
func (l *Log) Close() error {
	l.stop()
	<-l.stopped
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	return l.db.Close()
}

// read runs f on one snapshot.
func (l *Log) read(f func(*sqldb.Conn, *totals) error) error {
	return l.db.Snapshot(func(c *sqldb.Conn) error {
		t, err := loadTotals(c)
		if err != nil {
			return err
		}
		return f(c, t)
	})
}

// asWriter runs f as the owner of the write connection.
func (l *Log) asWriter(ctx context.Context, f func() error) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.closed {
		return errClosed
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.db.Guard.Check(); err != nil {
		err = fmt.Errorf("%w: restart the relay", err)
		l.failure.Store(&err)
		return err
	}
	err := l.markLoss()
	if err == nil {
		err = f()
	}
	if errors.Is(err, sqldb.ErrDiskFull) {
		l.db.CheckpointPaused() // lets the next write reuse the WAL's space
	}
	return err
}

// write runs f in a transaction, and saves its changes to the totals.
func (l *Log) write(ctx context.Context, f func(*sqldb.Conn, *totals) error) error {
	return l.writeSized(ctx, 0, f)
}

// writeSized is write for a transaction that adds about size bytes. It is synced to disk like
// an append, because if the WAL loses one frame, all later commits are lost with it.
func (l *Log) writeSized(ctx context.Context, size int, f func(*sqldb.Conn, *totals) error) error {
	return l.asWriter(ctx, func() error { return l.writeLocked(size, nil, f) })
}

func (l *Log) transact(f func(*sqldb.Conn, *totals) error) error {
	c := l.db.Writer
	if err := l.db.Begin(); err != nil {
		return err
	}
	t, err := l.committed.take(c)
	if err == nil {
		err = f(c, t)
	}
	if err == nil {
		err = t.save(c)
	}
	if err == nil {
		err = c.Exec("COMMIT")
	}
	if err != nil {
		c.Rollback()
		return err
	}
	for _, fleet := range t.squeezed {
		l.cfg.Squeezed(fleet)
	}
	l.committed.keep(c, t)
	return nil
}
