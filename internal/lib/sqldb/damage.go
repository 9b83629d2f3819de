package sqldb

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// ErrDamaged means that a check has found damage in a database.
var ErrDamaged = errors.New("the database is damaged")

// Damaged reports whether err means that a check, or SQLite itself, has found damage.
func Damaged(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrNotWhole) || Corrupt(err) || NotDatabase(err)
}

// CheckIntegrity checks the structure of the whole file, and that each index matches its
// table. SQLite has no checksums, so a store must check its values itself.
func (c *Conn) CheckIntegrity(ctx context.Context) error {
	stop := c.leadIntegrityCheck(ctx)
	defer stop()
	var found string
	if err := c.conn.QueryRowContext(ctx, "PRAGMA integrity_check(1)").Scan(&found); err != nil {
		return Classify(err)
	}
	if found != "ok" {
		return fmt.Errorf("%w: %q", ErrDamaged, strings.TrimPrefix(found, "*** in database main ***\n"))
	}
	return nil
}

// Identify is like Version, but refuses a file with another program's tables.
// It ignores Litestream's, which may be added to a file that is still empty.
func (s Schema) Identify(c *Conn) (int, error) {
	// Count first: another process may create the tables between the two reads.
	tables, err := c.Int("SELECT count(*) FROM sqlite_schema WHERE name NOT GLOB '_litestream_*'")
	if err != nil {
		return 0, err
	}
	version, err := s.Version(c)
	if err == nil && version == 0 && tables != 0 {
		err = fmt.Errorf("%w: it has another program's tables", s.ErrUnreadable)
	}
	return version, err
}

// QuickCheck runs SQLite's quick_check on the tables, reading all their rows.
func (s Schema) QuickCheck(c *Conn, tables ...string) error {
	for _, table := range tables {
		var found string
		if err := c.Row("PRAGMA quick_check("+table+")", nil, &found); err != nil {
			return err
		}
		if found != "ok" {
			return fmt.Errorf("%w: %s: %s", s.ErrUnreadable, table, found)
		}
	}
	return nil
}

// CheckOrphanWAL refuses a WAL whose database is missing or empty. SQLite would
// discard it, along with the commits in it.
func (s Schema) CheckOrphanWAL(path string) error {
	// The WAL first: another process may be creating both files.
	if Size(path+"-wal") != 0 && Size(path) == 0 {
		return fmt.Errorf("%w: %s-wal has no database: put it beside the log, or move the log away",
			s.ErrUnreadable, path)
	}
	return nil
}

// Explain adds advice for the operator to an error from opening a database.
func (s Schema) Explain(err error) error {
	switch {
	case errors.Is(err, s.ErrUnreadable):
	case NotDatabase(err), Corrupt(err):
		return fmt.Errorf("%w: %w: %s", s.ErrUnreadable, err, s.Advice)
	case Unreachable(err):
		return fmt.Errorf("%w: the file and its directory must be readable and writable", err)
	}
	return err
}
