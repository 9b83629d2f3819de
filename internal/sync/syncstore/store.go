package syncstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

// Store is the database of the sync relay. Any goroutine may call its methods;
// those without "Async" in their name block.
type Store struct {
	// Immutable after construction.
	cfg    Config
	onOpen func()
	writes *sqldb.Writer[request]
	stop   chan struct{} // closed by Close

	// Atomic.
	db         atomic.Pointer[sqldb.DB] // nil until the database is open
	unwritable atomic.Pointer[error]
	retrying   atomic.Bool // Ready has scheduled a call of create
	stats      counts

	// Guarded by mu, which is held while opening and closing.
	mu       sync.Mutex
	id       string
	running  sync.WaitGroup // the writer and maintain
	closed   bool
	closeErr error
}

// Open opens or creates the database, migrates it and starts the writer. It
// returns ErrNewerSchema if a newer program created the file (S50).
func Open(cfg Config) (*Store, error) {
	s, err := OpenLazily(cfg, func() {})
	if err == nil && s.db.Load() == nil {
		err = s.open()
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// OpenLazily is like Open, but a missing database and its directory are created
// by the first push or upload, so an unused surface leaves no files. Until then
// every owner is unknown and may register. onOpen is called once, when the
// database is opened; it must not call the store.
func OpenLazily(cfg Config, onOpen func()) (*Store, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, onOpen: onOpen, stop: make(chan struct{}),
		writes: sqldb.NewWriter(sqldb.NewQueue[request](cfg.QueueCount, cfg.QueueBytes, ErrStopped), groupCount),
	}
	s.writes.AwaitReturns = true // a device waits for the answer to each push
	switch _, err := os.Stat(cfg.Path); {
	case errors.Is(err, fs.ErrNotExist):
		return s, nil
	case err != nil:
		return nil, fmt.Errorf("store: opening %s: %w", cfg.Path, err)
	}
	if err := s.open(); err != nil {
		return nil, err
	}
	return s, nil
}

// find opens the database if it exists: another relay may have created it since
// the start. Otherwise it returns ErrUnknownOwner.
func (s *Store) find() error {
	if s.db.Load() != nil {
		return nil
	}
	if _, err := os.Stat(s.cfg.Path); err != nil {
		return ErrUnknownOwner
	}
	return s.create()
}

// create opens the database, creating it if necessary. After a failure, such as
// a full disk, the next call tries again.
func (s *Store) create() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrStopped
	}
	if s.db.Load() != nil {
		return nil
	}
	err := sqldb.MakeDir(filepath.Dir(s.cfg.Path))
	if err != nil {
		err = fmt.Errorf("store: making the data directory: %w", err)
	} else {
		err = s.open()
	}
	if err != nil {
		s.unwritable.Store(&err)
	}
	return err
}

// open opens the file and starts the writer. The caller holds mu, or has not
// shared s yet.
func (s *Store) open() error {
	var w *writer
	var lastRun time.Time
	db, err := sqldb.OpenDB(sqldb.Options{
		Path: s.cfg.Path, Busy: s.cfg.BusyTimeout, Turnstile: true, ErrClosed: ErrStopped,
		Readers: s.cfg.Readers, Synchronous: s.cfg.Synchronous, Logger: s.cfg.Logger, OnLoss: s.cfg.OnLoss,
	}, func(d *sqldb.DB) (err error) {
		w, lastRun, err = s.prepare(d)
		return err
	})
	if err != nil {
		return fmt.Errorf("store: opening %s: %w", s.cfg.Path, err)
	}
	if err := db.Read(prepareReads); err != nil {
		return errors.Join(fmt.Errorf("store: opening %s to read: %w", s.cfg.Path, err), db.Close())
	}
	s.unwritable.Store(nil)
	s.db.Store(db)
	s.running.Go(w.run)
	s.running.Go(func() { s.maintain(lastRun) })
	s.onOpen()
	return nil
}

// prepare migrates the database and loads the writer's state.
func (s *Store) prepare(d *sqldb.DB) (w *writer, lastRun time.Time, err error) {
	if err := d.Writer.EnableWAL(); err != nil {
		return nil, lastRun, err
	}
	now := s.cfg.Now()
	err = d.Turnstile.Pass(func() error { return migrate(d.Writer, migrations, now) })
	if errors.Is(err, ErrBusy) && upToDate(d.Writer) {
		err = nil // another relay is writing
	}
	if err != nil {
		return nil, lastRun, err
	}
	w = &writer{
		s: s, file: d, db: d.Writer, writes: s.writes, started: now,
		quotaCompactions: make(map[string]*compactFirst), compactedOwners: make(map[string]struct{}),
	}
	if err := w.load(); err != nil {
		return nil, lastRun, err
	}
	ran, err := meta(d.Writer, metaCompacted)
	if err != nil {
		return nil, lastRun, err
	}
	err = d.Writer.Row("SELECT value FROM relay_meta WHERE key = ?", []any{metaStoreID}, &s.id)
	if err != nil {
		return nil, lastRun, err
	}
	w.saved.start(s.cfg.Floor, now)
	w.cur = w.saved
	s.stats.publish(w.saved)
	return w, time.UnixMilli(ran), w.resumeSweeps()
}

// resumeInterval is how often failed sweeps of closed owners are retried.
const resumeInterval = time.Minute

// maintain starts compactions when they are due, counted from the stored last
// run (S37), and repeats failed sweeps.
func (s *Store) maintain(lastRun time.Time) {
	resume := time.NewTimer(resumeInterval)
	defer resume.Stop()
	compact := time.NewTimer(time.Hour)
	defer compact.Stop()
	interval := s.cfg.CompactionInterval
	if interval < 0 {
		compact.Stop()
	} else {
		compact.Reset(max(0, interval-s.cfg.Now().Sub(lastRun)))
	}
	for {
		select {
		case <-s.stop:
			return
		case <-resume.C:
			resume.Reset(tick.Until(resumeInterval))
			s.submit(resumeRequest{}, func(error) {})
		case <-compact.C:
			// A failed run also waits a whole interval: retrying sooner would not fix a
			// full disk or a damaged file.
			_, _ = s.CompactAll()
			compact.Reset(interval)
		}
	}
}

// Close answers waiting writes with ErrStopped, ends the writer after its
// transaction and closes the connections. It may be called more than once.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return s.closeErr
	}
	s.closed = true
	close(s.stop)
	s.writes.Stop()
	s.running.Wait()
	if db := s.db.Load(); db != nil {
		s.closeErr = db.Close()
	}
	return s.closeErr
}

// StoreID returns the database's random ID, for logs, or "" if there is no
// database yet.
func (s *Store) StoreID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}
