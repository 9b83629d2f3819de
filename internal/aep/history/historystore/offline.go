package historystore

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// File reads a log's file, whether or not a relay is using it. It implements
// history.Source. One goroutine at a time.
type File struct {
	c *sqldb.Conn
	// guessed stands in for totals that cannot be read. Only OpenDamaged sets it.
	guessed *totals
	indexed map[string]bool // by holder, the first result of isIndexed
}

// OpenFile opens an existing log for reading.
func OpenFile(path string) (*File, error) { return openFile(path, identify) }

func openFile(path string, accept func(*sqldb.Conn) error, pragmas ...string) (*File, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a file", path)
	}
	modes := []string{"ro"}
	if sqldb.Size(path+"-wal") == 0 {
		// Only a connection that may write removes the WAL that it creates. In a
		// read-only directory, none can be created.
		modes = []string{"rw", "ro&immutable=1"}
	}
	var err error
	for _, mode := range modes {
		var c *sqldb.Conn
		if c, err = sqldb.Open(sqldb.Source(path, busyTimeout, pragmas...) + "&mode=" + mode); err == nil {
			if err = accept(c); err == nil {
				return &File{c: c, indexed: map[string]bool{}}, nil
			}
			_ = c.Close() // nothing was written
		}
		if !sqldb.Unreachable(err) {
			break
		}
	}
	return nil, fmt.Errorf("read %s: %w", path, err)
}

func identify(c *sqldb.Conn) error {
	version, err := schema.Identify(c)
	if err == nil && version == 0 {
		err = fmt.Errorf("%w: the file is empty", ErrUnreadable)
	}
	return cmp.Or(err, checkVersion(version))
}

// ReadAllAhead prepares for reading all rows, from the first (R4550).
func (f *File) ReadAllAhead(ctx context.Context) { f.c.ReadStartAhead(ctx) }

// State implements history.Source.
func (f *File) State(context.Context) (s history.State, err error) {
	err = f.read(func(c *sqldb.Conn, t *totals) error {
		s.First = t.trimmed + 1
		s.Last = t.last
		s.Drops = t.drops()
		if f.guessed != nil {
			return nil
		}
		return c.Row("SELECT boot FROM totals", nil, &s.Boot)
	})
	return s, err
}

func (f *File) read(do func(*sqldb.Conn, *totals) error) error {
	if err := f.c.Exec("BEGIN"); err != nil {
		return err
	}
	defer f.c.Rollback()
	if f.guessed != nil {
		return do(f.c, f.guessed)
	}
	has, err := hasShares(f.c)
	if err != nil {
		return err
	}
	var t *totals
	if has {
		t, err = loadTotals(f.c)
	} else {
		t, err = queryTotals(f.c, "SELECT trimmed, last, bytes, NULL FROM totals")
	}
	if err != nil {
		return err
	}
	return do(f.c, t)
}

// Close implements history.Source.
func (f *File) Close() error { return f.c.Close() }

// Backup writes a consistent copy of the log at path to a new file (R851), unless
// the log is damaged.
func Backup(ctx context.Context, path, to string) error {
	if err := sqldb.Absent(to); err != nil { // the check may take long
		return err
	}
	if err := check(ctx, path); err != nil {
		return err
	}
	return copyLog(ctx, path, to, filepath.Dir(path))
}

// Stream writes a consistent copy of the log at path to w, and returns its size (R2815).
// It writes nothing if the log is damaged.
func Stream(ctx context.Context, path string, w io.Writer) (bytes int64, err error) {
	if err := check(ctx, path); err != nil {
		return 0, err
	}
	f, err := OpenFile(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.c.Stream(w, func() error { return nil })
}

func copyLog(ctx context.Context, path, to, dataDir string) error {
	f, err := OpenFile(path)
	if err != nil {
		return err
	}
	return errors.Join(f.c.CopyTo(ctx, to, dataDir, func() error { return nil }), f.Close())
}

// Restore replaces the log at path with a copy of a backup, and returns its new
// boot id (R852). It returns sqldb.ErrInUse if a process has the log open. After
// an error, the log is as it was.
func Restore(ctx context.Context, backup, path string) (boot string, err error) {
	if err := sqldb.CheckLength(backup); err != nil {
		return "", fmt.Errorf("read %s: %w", backup, err)
	}
	f, err := OpenFile(backup)
	if err != nil {
		return "", err
	}
	f.ReadAllAhead(ctx)
	if err := errors.Join(f.read(checkRows), f.Close()); err != nil {
		return "", fmt.Errorf("read %s: %w", backup, err)
	}
	return restore(path, func(part string) error { return copyLog(ctx, backup, part, filepath.Dir(part)) })
}

// RestoreFrom is Restore for a backup that r holds (R2816). It needs room only for one
// copy, beside the log.
func RestoreFrom(r io.Reader, path string) (boot string, err error) {
	return restore(path, func(part string) error {
		if err := sqldb.Receive(r, part); err != nil {
			return err
		}
		return checkReceived(part)
	})
}

// ErasuresOf returns when each fleet was last erased from the log at path.
func ErasuresOf(path string) (map[string]time.Time, error) {
	f, err := OpenFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	all, err := erasuresAfter(f.c, 0)
	times := map[string]time.Time{}
	for fleet, e := range all {
		times[fleet] = time.UnixMilli(e.Millis).UTC()
	}
	return times, err
}

// VisitLiveRecords visits the records of kept questions that are marked as live in the log at path.
// They have only their fleet, ID and data.
func VisitLiveRecords(path string, visit func(history.Stored)) error {
	f, err := OpenFile(path)
	if err != nil {
		return err
	}
	defer f.Close()
	const query = "SELECT fleet, id, data FROM questions JOIN question_holders ON holder = number WHERE live AND NOT erased"
	return unlessMissingTable(f.c.Rows(query, nil, func(rows *sql.Rows) error {
		var s history.Stored
		if err := rows.Scan(&s.Fleet, &s.ID, &s.Data); err != nil {
			return err
		}
		visit(s)
		return nil
	}))
}

// checkReceived reads all of a file, because no copy of its rows has shown that it is sound.
func checkReceived(part string) error {
	c, err := sqldb.Open(sqldb.Source(part, busyTimeout) + "&immutable=1")
	if err != nil {
		return err
	}
	f := &File{c: c}
	defer f.Close()
	if err := identify(c); err != nil {
		return err
	}
	var verdict string
	if err := c.Row("PRAGMA quick_check(1)", nil, &verdict); err != nil {
		return err
	}
	if verdict != "ok" {
		return fmt.Errorf("%w: the input is damaged: %q", ErrUnreadable, verdict)
	}
	return f.read(checkRows)
}

// restore replaces the log with the file that fetch creates.
func restore(path string, fetch func(part string) error) (boot string, err error) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	if err := errors.Join(unused(path), sqldb.MakeDir(filepath.Dir(path))); err != nil {
		return "", err
	}
	removeParts(path)
	boot = rand.Text()
	part := path + "." + boot + ".part"
	defer os.Remove(part)
	for _, step := range []func() error{
		func() error { return fetch(part) },
		func() error { return markRestored(part, boot) },
		func() error { return unused(path) }, // a relay may have started meanwhile
		func() error { return replace(part, path) },
	} {
		if err := step(); err != nil {
			return "", err
		}
	}
	return boot, nil
}

// partSuffix follows the log's name in that of a restore's copy.
var partSuffix = regexp.MustCompile(`^\.[A-Z2-7]{26}\.part$`)

// removeParts removes what killed restores have left. An image has no command for that.
func removeParts(path string) {
	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir) // the restore does not depend on it
	for _, e := range entries {
		suffix, ours := strings.CutPrefix(e.Name(), filepath.Base(path))
		if ours && partSuffix.MatchString(suffix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// unused accepts a missing or damaged file: those are the reasons for a restore.
// It refuses what may be another program's, which a wrong path would name.
func unused(path string) error {
	if exists, err := sqldb.Exists(path); !exists {
		return err
	}
	if filepath.Base(path) != FileName {
		f, err := OpenFile(path)
		if err != nil {
			return err
		}
		_ = f.Close() // nothing was written
	}
	if err := sqldb.Unused(path); !sqldb.NotDatabase(err) && !sqldb.Corrupt(err) {
		return err
	}
	return nil
}

// markRestored gives a file a boot id and appends the marker of a loss.
func markRestored(path, boot string) error {
	c, err := sqldb.Open(sqldb.Source(path, busyTimeout, "synchronous(FULL)"))
	if err != nil {
		return err
	}
	_, err = c.Transaction(func(c *sqldb.Conn) error {
		if err := addShares(c); err != nil {
			return err
		}
		t, err := loadTotals(c)
		if err != nil {
			return err
		}
		id, parts := history.Loss()
		unlimited := Log{cfg: Config{Now: time.Now}}
		err = unlimited.insert(c, t, []newRow{rowOf(history.NewBatch{ID: id, Parts: parts})})
		return errors.Join(err, t.save(c), c.Exec("UPDATE totals SET boot = ?", boot))
	})
	return errors.Join(err, c.Close())
}

// replace removes the old file's WAL first, or SQLite would apply it to the new
// one. It has no commits, unless that file is missing or damaged.
func replace(part, path string) error {
	for _, suffix := range []string{"-wal", "-shm"} {
		if err := platform.Remove(path + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := platform.Rename(part, path); err != nil {
		return err
	}
	return platform.Sync(filepath.Dir(path))
}
