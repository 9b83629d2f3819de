package devicestore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Errors of the store. Each may be wrapped; use errors.Is. Unless a method says
// otherwise nothing was changed.
var (
	// ErrBusy: another process held the database's lock for longer than
	// Options.Busy. The caller may retry.
	ErrBusy = sqldb.ErrBusy
	// ErrDiskFull: the write did not fit; reads still work.
	ErrDiskFull = sqldb.ErrDiskFull
	// ErrTakenAway: the database or its WAL was removed or replaced while open.
	// Writes fail until it is back.
	ErrTakenAway = sqldb.ErrTakenAway
	// ErrNewerSchema: a newer program has made the database.
	ErrNewerSchema = sqldb.ErrNewerSchema
	// ErrUnreadable: the file is damaged or foreign.
	ErrUnreadable = errors.New("device store: the database cannot be read")
	// ErrInvalid: a value is not allowed in a row, event or relay.
	ErrInvalid = errors.New("device store: invalid value")
	// ErrNoRow: no such row, or, for a delete, no live one.
	ErrNoRow = errors.New("device store: no such row")
	// ErrNoRelay: no such relay is configured.
	ErrNoRelay = errors.New("device store: no such relay")
	// ErrRelayExists: the relay is configured already.
	ErrRelayExists = errors.New("device store: relay was already added")
	// ErrTooMany: there are too many relays, or owners to close.
	ErrTooMany = errors.New("device store: too many")
	// ErrDeferredFull: a page would defer more than Options allow.
	ErrDeferredFull = errors.New("device store: too many deferred events")
	// ErrOwnerChanged: the device was given another owner, maybe by another
	// process, since this store was opened.
	ErrOwnerChanged = errors.New("device store: the device has another owner now")
	// ErrClosed: the store is closed.
	ErrClosed = errors.New("device store: closed")
)

// Bounds that are the same for every device.
const (
	// MaxAhead is how far ahead of the wall clock an event may be and still be
	// applied and advance the HLC (D20).
	MaxAhead = 5 * time.Minute
	// MaxRelays limits a device's relays; each costs an entry per pending event.
	MaxRelays = 16
	// MaxEdits and MaxEditBytes bound one Write.
	MaxEdits     = 1000
	MaxEditBytes = 64 << 20
	// MaxDataBytes limits one row. Sealing adds bytes, so a row must be smaller
	// than this to fit a relay's default limit.
	MaxDataBytes = 256 << 10
	// MaxListCount and MaxListBytes bound one List or Changes.
	MaxListCount = 10_000
	MaxListBytes = 4 << 20
	// MaxPageEvents bounds one page, and the ids of one Acknowledge.
	MaxPageEvents = 10_000
	// MaxCursorBytes bounds a relay's cursor.
	MaxCursorBytes = 256
	// MaxPurges bounds the queue of streams to be compacted, over all relays.
	MaxPurges = 100_000
	// MaxOldOwners bounds the owners that a relay has still to close.
	MaxOldOwners = 64

	maxURLBytes    = 2048
	maxReasonBytes = 512
	maxEventBytes  = 256
	maxBlobBytes   = 256
)

// Options are a store's settings. A zero field takes its default.
type Options struct {
	// Logger, if set, is told of writes that the disk has failed.
	Logger *slog.Logger
	// SeenMax is how many ids the seen set keeps, default 50,000.
	SeenMax int
	// DeferredMax and DeferredMaxBytes bound what is deferred, defaults 100,000 and
	// 256 MiB.
	DeferredMax      int
	DeferredMaxBytes int64
	// Busy is how long to wait for another process's lock, default 5 s.
	Busy time.Duration
	// Now timestamps the refusals of Refuse and EndDrain, default time.Now.
	Now func() time.Time
}

func (o *Options) ensureDefaults() {
	if o.SeenMax <= 0 {
		o.SeenMax = 50_000
	}
	if o.DeferredMax <= 0 {
		o.DeferredMax = 100_000
	}
	if o.DeferredMaxBytes <= 0 {
		o.DeferredMaxBytes = 256 << 20
	}
	if o.Busy <= 0 {
		o.Busy = 5 * time.Second
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}

// Store is one device's database, open in this process and maybe in others. Any
// goroutine that may block may call its methods.
type Store struct {
	// Immutable after construction.
	path string
	opt  Options
	name string
	db   *sqldb.DB

	// Guarded by mu, which is held during writes and closing.
	mu     chanlock.Mutex
	closed bool
}

var ownerForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`) })

// Create creates a device's database and, if needed, its directory, readable
// only by the user. It reuses a file left by an interrupted Create. Errors:
// fs.ErrExist for any other existing file, ErrInvalid, and file system errors.
func Create(path, owner, device string, o Options) (*Store, error) {
	if !ownerForm().MatchString(owner) {
		return nil, fmt.Errorf("%w: owner of %d bytes", ErrInvalid, len(owner))
	}
	if !synccrypt.ValidDeviceID(device) {
		return nil, fmt.Errorf("%w: device %q: 1 to 64 characters from a-z, 0-9 and -", ErrInvalid, device)
	}
	if err := sqldb.MakeDir(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("device store: %w", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		err = errors.Join(f.Close(), platform.MakePrivate(path), platform.Sync(filepath.Dir(path)))
	}
	if err != nil {
		return nil, fmt.Errorf("device store: %w", err)
	}
	s, err := open(path, o, func(c *sqldb.Conn) error {
		v, err := schema.Identify(c)
		if err == nil && v > 0 {
			err = fmt.Errorf("%w: it belongs to a device", fs.ErrExist)
		}
		if err != nil {
			return err
		}
		return seed(c, owner, device)
	})
	if errors.Is(err, ErrUnreadable) {
		err = fmt.Errorf("%w: %w", fs.ErrExist, err)
	}
	return s, err
}

// Open opens the database of a device. Errors: fs.ErrNotExist, ErrUnreadable,
// ErrNewerSchema, ErrBusy and file system errors; the file is left as it is.
func Open(path string, o Options) (*Store, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("device store: %w", err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%w: %s is not a file", ErrUnreadable, path)
	}
	if err := schema.CheckOrphanWAL(path); err != nil {
		return nil, err
	}
	return open(path, o, upgrade)
}

func open(path string, o Options, prepare func(*sqldb.Conn) error) (*Store, error) {
	o.ensureDefaults()
	db, err := sqldb.OpenDB(sqldb.Options{
		Path: path, Busy: o.Busy, ErrClosed: ErrClosed, ReaderCacheKiB: 8192, AutoCheckpointPages: 2000, Logger: o.Logger,
	}, func(d *sqldb.DB) error { return prepare(d.Writer) })
	if err != nil {
		return nil, fmt.Errorf("device store: opening %s: %w", path, schema.Explain(err))
	}
	s := &Store{path: path, opt: o, db: db}
	err = db.Read(func(c *sqldb.Conn) error {
		if err := new(state).load(c); err != nil {
			return err
		}
		return c.Row("SELECT name FROM installation", nil, &s.name)
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("device store: opening %s: %w", path, schema.Explain(err)), db.Close())
	}
	return s, nil
}

// Close waits for the write in progress and closes the database. Later calls
// fail with ErrClosed; Close itself may be called more than once.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	return s.db.Close()
}

// Device is the device's name, which never changes.
func (s *Store) Device() string { return s.name }

// Owner is the owner that the device has now; another process may have changed
// it since Open (D39).
func (s *Store) Owner() (string, error) {
	st, err := s.state()
	return st.owner, err
}

// DataVersion returns a number that changes after every commit, by any store or
// process. It costs one read of the WAL index.
func (s *Store) DataVersion() (n int64, err error) {
	err = s.db.Read(func(c *sqldb.Conn) error {
		n, err = c.Int("PRAGMA data_version")
		return err
	})
	return n, err
}
