package sqldb

import (
	"database/sql"
	"errors"
	"fmt"
	"strconv"
)

// versionKey stores the number of scripts applied.
const versionKey = "schema_version"

// Schema describes the tables of one kind of database. Immutable.
type Schema struct {
	// Meta names a table of keys and values (key TEXT PRIMARY KEY, value), which
	// the first script makes. It holds the schema's version.
	Meta string
	// Scripts has one migration per version, starting from an empty file. Never
	// edit a released script; add another.
	Scripts []string
	// ErrUnreadable is the store's error for a damaged or foreign file, and Advice
	// says what to do about one. The methods in damage.go need them.
	ErrUnreadable error
	Advice        string
}

// Migrate brings the database to the newest version in one transaction, or
// refuses that of a newer program with ErrNewerSchema. finish runs before the
// commit with the version that was found, 0 for an empty file.
func (s Schema) Migrate(c *Conn, finish func(from int) error) error {
	if err := c.Exec("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	if err := s.migrateInside(c, finish); err != nil {
		return errors.Join(err, c.Exec("ROLLBACK"))
	}
	return c.Exec("COMMIT")
}

// MigrateInside is Migrate within the caller's transaction.
func (s Schema) MigrateInside(c *Conn) error {
	return s.migrateInside(c, func(int) error { return nil })
}

func (s Schema) migrateInside(c *Conn, finish func(from int) error) error {
	from, err := s.Version(c)
	if err != nil {
		return err
	}
	if from > len(s.Scripts) {
		return fmt.Errorf("%w: version %d, known %d", ErrNewerSchema, from, len(s.Scripts))
	}
	for v := max(from, 0); v < len(s.Scripts); v++ {
		if err := c.Script(s.Scripts[v]); err != nil {
			return fmt.Errorf("store: migration to %d: %w", v+1, err)
		}
	}
	if from != len(s.Scripts) {
		if err := s.SetNumber(c, versionKey, int64(len(s.Scripts))); err != nil {
			return err
		}
	}
	return finish(from)
}

// Version returns the number of scripts applied, 0 for an empty file.
func (s Schema) Version(c *Conn) (int, error) {
	tables, err := c.Int("SELECT count(*) FROM sqlite_schema WHERE name = ?", s.Meta)
	if err != nil || tables == 0 {
		return 0, err
	}
	v, _, err := s.Number(c, versionKey)
	return int(v), err
}

// Number reads an integer from the Meta table. It also accepts text, which an
// import may write.
func (s Schema) Number(c *Conn, key string) (n int64, found bool, err error) {
	var text string
	err = c.Row("SELECT CAST(value AS TEXT) FROM "+s.Meta+" WHERE key = ?", []any{key}, &text)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	n, err = strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, true, fmt.Errorf("store: %s %s: %w", s.Meta, key, err)
	}
	return n, true, nil
}

// SetNumber writes an integer to the Meta table.
func (s Schema) SetNumber(c *Conn, key string, n int64) error {
	return c.Exec("INSERT INTO "+s.Meta+" (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value", key, n)
}
