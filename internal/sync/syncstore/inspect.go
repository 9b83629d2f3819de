package syncstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Errors of Inspector and CompactOffline. Each may be wrapped.
var (
	// ErrNoStore: the file is not a sync store, or not initialized yet.
	ErrNoStore = errors.New("store: not a sync database")
	// ErrOlderSchema: the operation needs the current schema. A relay migrates the
	// database when it starts (S50).
	ErrOlderSchema = errors.New("store: database was written by an older version")
	// ErrChanged: a database that seemed unused changed during every read attempt.
	ErrChanged = errors.New("store: database was written while it was read")
	// ErrInUse: another process has the database open.
	ErrInUse = sqldb.ErrInUse
)

// FileName is the name of the database in a relay's data directory.
const FileName = "sync.db"

// Inspector reads a database, whether or not a relay is using it. It never
// migrates, issues sequence numbers, compacts or checkpoints. Except in Backup
// and Summary, a snapshot lasts for one query. Pushes never wait for it.
//
// A database without a WAL, as a stopped relay leaves it, is opened as
// immutable. That creates no WAL and works on a read-only file system. If a
// relay starts and writes meanwhile, the file's time or size changes and the
// operation is retried.
//
// One goroutine at a time.
type Inspector struct {
	path    string
	db      *sqldb.Conn
	version int
	// immutable describes the file when it was opened as immutable; nil if it has
	// a WAL.
	immutable fs.FileInfo
}

// OpenReadOnly opens the database at path for inspection. It accepts an older
// schema, which Summary reports. Errors: fs.ErrNotExist, ErrNoStore,
// ErrNewerSchema.
func OpenReadOnly(path string) (*Inspector, error) {
	real, err := filepath.EvalSymlinks(path) // SQLite puts the log beside the file
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	i := &Inspector{path: real}
	if err := i.open(); err != nil {
		return nil, err
	}
	return i, nil
}

// open opens the file, as immutable if it has no WAL or journal.
func (i *Inspector) open() error {
	info, err := os.Stat(i.path)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("store: %s is not a file", i.path)
	}
	name := sqldb.Source(i.path, DefaultBusyTimeout) + "&mode=ro"
	i.immutable = nil
	if sqldb.Size(i.path+"-wal") == 0 && sqldb.Size(i.path+"-journal") == 0 {
		i.immutable, name = info, name+"&immutable=1"
	}
	if i.db, err = sqldb.Open(name); err == nil {
		if err = i.identify(); err == nil {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("store: reading %s: %w", i.path, explain(err)), i.Close())
}

// identify reads the schema's version.
func (i *Inspector) identify() (err error) {
	if i.version, err = schemaVersion(i.db); err != nil {
		return err
	}
	switch {
	case i.version < 1:
		return ErrNoStore
	case i.version > len(migrations):
		return fmt.Errorf("%w: version %d, known %d", ErrNewerSchema, i.version, len(migrations))
	}
	return nil
}

// explain adds advice to a SQLite error.
func explain(err error) error {
	switch {
	case sqldb.Unreachable(err):
		return fmt.Errorf("%w: the database and its -wal and -shm files must be readable, and without -shm the directory must be writable: "+
			"try it as the relay's user", err)
	case sqldb.NotDatabase(err):
		return fmt.Errorf("%w: %w", ErrNoStore, err)
	}
	return err
}

// Close closes the connection. The files stay as they are.
func (i *Inspector) Close() error {
	if i.db == nil {
		return nil
	}
	db := i.db
	i.db = nil
	return db.Close()
}

// retryIfChanged runs f, which must end with verify, and retries if a file
// opened as immutable has changed.
func (i *Inspector) retryIfChanged(f func() error) error {
	const tries = 3 // a relay starts once
	for n := 1; ; n++ {
		err := f()
		if n == tries || !errors.Is(err, ErrChanged) {
			return err
		}
		if err := errors.Join(i.Close(), i.open()); err != nil {
			return err
		}
	}
}

// verify returns ErrChanged if the file has changed, regardless of err: an
// inconsistent read can fail in any way.
func (i *Inspector) verify(err error) error {
	if i.immutable == nil {
		return err
	}
	info, statErr := os.Stat(i.path)
	if statErr == nil && os.SameFile(info, i.immutable) && info.Size() == i.immutable.Size() && info.ModTime().Equal(i.immutable.ModTime()) {
		return err
	}
	return ErrChanged
}

// Check tests the invariants in doc.go (S49), in bounded memory. Each query has
// its own snapshot, so pushes continue and checkpoints wait for at most one
// query. If file is set, it also runs checkFile, which reads the whole
// file again. It returns ErrOlderSchema unless the schema is current.
func (i *Inspector) Check(ctx context.Context, file bool) (broken []Broken, err error) {
	err = i.retryIfChanged(func() error {
		broken, err = i.check(ctx, file)
		return i.verify(err)
	})
	return broken, err
}

func (i *Inspector) check(ctx context.Context, file bool) ([]Broken, error) {
	if err := i.current(); err != nil {
		return nil, err
	}
	if i.immutable != nil { // it holds no lock
		if err := sqldb.CheckLength(i.path); err != nil {
			return nil, err
		}
	}
	if file {
		i.db.ReadAllAhead(ctx)
	}
	broken, err := checkAll(ctx, i.db.SQL())
	if err != nil || !file {
		return broken, err
	}
	damage, err := checkFile(ctx, i.db)
	return append(broken, damage...), err
}

// refuseDamage fails if a copy would not pass Check (R3010).
func (i *Inspector) refuseDamage(ctx context.Context) error {
	broken, err := i.Check(ctx, true)
	if errors.Is(err, ErrOlderSchema) {
		i.db.ReadAllAhead(ctx)
		return i.verify(i.db.CheckIntegrity(ctx))
	}
	if len(broken) == 0 || errors.Is(err, ErrChanged) {
		return err
	}
	last := broken[len(broken)-1] // damage to the file comes last, and explains the others
	return fmt.Errorf("%w: %s: %s", sqldb.ErrDamaged, last.Name, last.Rows[0])
}

// current returns ErrOlderSchema unless the schema is current.
func (i *Inspector) current() error {
	if i.version < len(migrations) {
		return fmt.Errorf("%w: version %d, known %d", ErrOlderSchema, i.version, len(migrations))
	}
	return nil
}

// Backup writes a copy like Store.Backup and returns its summary. It accepts
// older schemas, so that a backup can precede a migration.
func (i *Inspector) Backup(ctx context.Context, path string) (Summary, error) {
	if err := sqldb.Absent(path); err != nil { // the check may take long
		return Summary{}, err
	}
	if err := i.refuseDamage(ctx); err != nil {
		return Summary{}, err
	}
	err := i.retryIfChanged(func() error {
		err := i.db.CopyTo(ctx, path, filepath.Dir(i.path), func() error { return i.verify(nil) })
		if err != nil {
			err = i.verify(err)
		}
		return err
	})
	if err != nil {
		return Summary{}, err
	}
	copied, err := OpenReadOnly(path)
	if err != nil {
		return Summary{}, err
	}
	s, err := copied.Summary(0, 1)
	return s, errors.Join(err, copied.Close())
}

// Stream writes a consistent copy to w, and returns its size. It cannot try again, so it
// fails with ErrChanged if a relay starts and writes meanwhile.
func (i *Inspector) Stream(ctx context.Context, w io.Writer) (bytes int64, err error) {
	if err := i.refuseDamage(ctx); err != nil {
		return 0, err
	}
	return i.db.Stream(w, func() error { return i.verify(nil) })
}
