package firehosestore

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Errors of the store. Each may be wrapped; use errors.Is.
var (
	// ErrBusy: another process held the database's lock for longer than the busy
	// timeout. Nothing was stored; the caller may retry.
	ErrBusy = sqldb.ErrBusy
	// ErrDiskFull: nothing was stored; reads still work.
	ErrDiskFull = sqldb.ErrDiskFull
	// ErrTakenAway: the database or its WAL was removed or replaced while open.
	// Writes fail until it is back.
	ErrTakenAway = sqldb.ErrTakenAway
	// ErrNewerSchema prevents startup: a newer program wrote the database.
	ErrNewerSchema = sqldb.ErrNewerSchema
	// ErrUnreadable prevents startup: the file is damaged or foreign
	// (FIREHOSESTORE-4).
	ErrUnreadable = errors.New("firehose store: the state cannot be read")
	// ErrInvalid: a value is not allowed in a row. Nothing was stored.
	ErrInvalid = errors.New("firehose store: invalid value")
	// ErrUnknownHost: a batch names a host that has no row. Nothing was stored.
	ErrUnknownHost = errors.New("firehose store: unknown host")
	// ErrStopped: the store is closed.
	ErrStopped = errors.New("firehose store: closed")
)

// DefaultBusyTimeout applies if Config.BusyTimeout is zero.
const DefaultBusyTimeout = 5 * time.Second

// Config configures a Store. Path is required; other zero fields take their
// defaults.
type Config struct {
	// Path is the database file, created with its directory on the first write.
	Path string
	// Logger, if set, is told of writes that the disk has failed.
	Logger *slog.Logger
	// OnLoss, if set, is told that nothing can be stored until a restart (sqldb.ErrWritesLost).
	OnLoss func(error)
	// OnStore, if set, is called once, when the database is opened: by Open if it
	// exists, or before the first write. It must not call the store.
	OnStore func()
	// BusyTimeout is how long to wait for another process's lock.
	BusyTimeout time.Duration
	// Now is the clock of created_at and updated_at, default time.Now.
	Now func() time.Time
}

// Store is the firehose's database, made when something is first stored. Any
// goroutine that may block may call its methods.
type Store struct {
	// Immutable after construction.
	cfg           Config
	run           int64 // random, marks the repositories written by this Store
	openedAtBatch int64 // number of the last batch before Open

	// Atomic.
	opened     atomic.Pointer[sqldb.DB]
	failed     atomic.Pointer[error]         // why the database could not be made
	unwritable atomic.Pointer[error]         // what Ready returns
	known      atomic.Pointer[state.Numbers] // the reservations that this process has seen (FIREHOSESTORE-2)
	stats      counts

	// Guarded by mu, which is held during writes, opening and closing.
	mu       sync.Mutex
	walRows  int // written since the last checkpoint
	closed   bool
	closeErr error
}

// Open opens the database if it exists, and otherwise waits for the first
// write. Errors: ErrUnreadable, ErrNewerSchema, ErrBusy, and file system
// errors; the file is left as it is.
func Open(cfg Config) (*Store, error) {
	if cfg.Path == "" {
		return nil, errors.New("firehose store: no path")
	}
	if cfg.BusyTimeout <= 0 {
		cfg.BusyTimeout = DefaultBusyTimeout
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.OnStore == nil {
		cfg.OnStore = func() {}
	}
	s := &Store{cfg: cfg, run: rand.Int64()}
	s.known.Store(&state.Numbers{})
	if err := schema.CheckOrphanWAL(cfg.Path); err != nil {
		return nil, err
	}
	switch found, err := sqldb.Exists(cfg.Path); {
	case err != nil:
		return nil, fmt.Errorf("firehose store: opening %s: %w", cfg.Path, err)
	case !found:
		return s, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.openLocked(); err != nil {
		return nil, err
	}
	st, err := s.load()
	if err == nil {
		err = s.read(func(c *sqldb.Conn) (err error) {
			s.openedAtBatch, _, err = schema.Number(c, keyBatches)
			return err
		})
	}
	if err != nil {
		return nil, errors.Join(err, s.closeLocked())
	}
	s.known.Store(&st)
	return s, nil
}

// openLocked returns the database, opening or creating it if needed. After a
// failure, such as a full disk, the next write tries again.
func (s *Store) openLocked() (*sqldb.DB, error) {
	if s.closed {
		return nil, ErrStopped
	}
	if d := s.opened.Load(); d != nil {
		return d, nil
	}
	o := sqldb.Options{Path: s.cfg.Path, Busy: s.cfg.BusyTimeout, MakeDir: true, ErrClosed: ErrStopped, Logger: s.cfg.Logger}
	o.OnLoss = s.cfg.OnLoss
	d, err := sqldb.OpenDB(o, func(d *sqldb.DB) error {
		if err := prepare(d.Writer); err != nil {
			return err
		}
		return examine(d.Writer)
	})
	if err != nil {
		err = fmt.Errorf("firehose store: opening %s: %w", s.cfg.Path, schema.Explain(err))
		s.failed.Store(&err)
		return nil, err
	}
	s.failed.Store(nil)
	s.opened.Store(d)
	s.cfg.OnStore()
	return d, nil
}

// write runs f in a transaction with mu held. The commit is durable if write
// returns nil (FIREHOSESTORE-1).
func (s *Store) write(f func(*sqldb.Conn) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writeLocked(f)
}

func (s *Store) writeLocked(f func(*sqldb.Conn) error) error {
	d, err := s.openLocked()
	if err == nil {
		var took time.Duration
		if took, err = d.Transaction(f); err == nil {
			s.stats.committed(took)
		}
	}
	return s.noteWrite(err)
}

// noteWrite records the result of a write for Ready and Stats, and returns it.
func (s *Store) noteWrite(err error) error {
	if err == nil {
		s.unwritable.Store(nil)
		return nil
	}
	if !errors.Is(err, ErrUnknownHost) { // that is the caller's fault
		s.unwritable.Store(&err)
	}
	s.stats.failure(err)
	return err
}

// read runs f on the read connection, or does nothing if there is no database.
func (s *Store) read(f func(*sqldb.Conn) error) error {
	d := s.opened.Load()
	if d == nil {
		return nil
	}
	err := d.Read(f)
	s.stats.failure(err)
	return err
}

// Ping checks that the file is in place and readable. If it could not be
// created, Ping returns that error.
func (s *Store) Ping() error {
	d := s.opened.Load()
	if d == nil {
		if err := s.failed.Load(); err != nil {
			return *err
		}
		return nil
	}
	if err := d.Guard.Check(); err != nil {
		return err
	}
	_, err := s.load()
	return err
}

// Ready returns why the store cannot be written, as of the last write or Probe.
// It never blocks.
func (s *Store) Ready() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

// Probe keeps Ready current without traffic: after a failed write, or if Ping
// fails, it tries a test write. A healthy store is only read.
func (s *Store) Probe() {
	if s.Ready() == nil && s.Ping() == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d, err := s.openLocked()
	if err == nil {
		_, err = d.Transaction(func(c *sqldb.Conn) error {
			_, err := readState(c)
			return err
		})
	}
	if err == nil {
		err = d.Probe(schema, sqldb.ProbeBytes, s.cfg.BusyTimeout)
	}
	_ = s.noteWrite(err) // Ready has the result
}

// Close waits for the write in progress and closes the database, if it exists.
// Later writes fail with ErrStopped. It may be called more than once.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeLocked()
}

func (s *Store) closeLocked() error {
	if s.closed {
		return s.closeErr
	}
	s.closed = true
	if d := s.opened.Load(); d != nil {
		s.closeErr = d.Close()
	}
	return s.closeErr
}
