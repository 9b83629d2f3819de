package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"runtime"
	"strconv"
	"time"

	"modernc.org/sqlite"
)

// A commit needs a file's data and size on the disk, but not its times, which would cost
// another write. SQLite's own builds use fdatasync too.
func init() {
	_, _ = sqlite.Fdatasync(true) // macOS and Windows have none
}

// Conn is one connection with its prepared statements. One goroutine at a time.
// Its errors have gone through Classify.
//
// It uses database/sql. Calling the driver directly would save only 8% of a
// push of 1,000 events; the rest is SQLite's own work.
type Conn struct {
	db    *sql.DB
	conn  *sql.Conn
	stmts map[string]*sql.Stmt
	// afterBegin, if set, gets the result of BEGIN, and so has the write lock if that is nil.
	// Its error ends the transaction.
	afterBegin func(error) error
	// version is the data_version that a Watch last found on this connection.
	version    int64
	hasVersion bool
}

// Source returns a data source name for path, escaping special characters. The
// pragmas run on each connection. busy is how long to wait for a lock.
func Source(path string, busy time.Duration, pragmas ...string) string {
	// With its separators escaped, no path (C:\x, //host/share) looks like a URI's host.
	name := "file:" + url.PathEscape(path) + "?_pragma=busy_timeout(" + strconv.FormatInt(busy.Milliseconds(), 10) + ")"
	if runtime.GOOS == "darwin" {
		name += "&_pragma=fullfsync(1)" // plain fsync leaves the data in the drive's cache
	}
	for _, p := range pragmas {
		name += "&_pragma=" + url.QueryEscape(p)
	}
	return name
}

// Open opens a single connection; stores use OpenDB. name is a Source,
// optionally followed by more SQLite URI parameters.
func Open(name string) (*Conn, error) {
	db, err := sql.Open("sqlite", name)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1)
	one, err := db.Conn(context.Background())
	if err != nil {
		return nil, errors.Join(Classify(err), db.Close())
	}
	return &Conn{db: db, conn: one, stmts: make(map[string]*sql.Stmt)}, nil
}

// SQL returns the underlying connection, for calls that need a context. Its
// errors are not classified.
func (c *Conn) SQL() *sql.Conn { return c.conn }

// Close closes the statements and the connection.
func (c *Conn) Close() error {
	for _, s := range c.stmts {
		_ = s.Close() // the connection is closing anyway
	}
	return errors.Join(c.conn.Close(), c.db.Close())
}

// Prepare prepares query once. Queries are constants of their package, so the
// map is bounded.
func (c *Conn) Prepare(query string) (*sql.Stmt, error) {
	if s := c.stmts[query]; s != nil {
		return s, nil
	}
	s, err := c.conn.PrepareContext(context.Background(), query)
	if err != nil {
		return nil, Classify(err)
	}
	c.stmts[query] = s
	return s, nil
}

// Exec runs one statement for its effect.
func (c *Conn) Exec(query string, args ...any) error {
	_, err := c.Change(query, args...)
	return err
}

// Change runs one statement and returns the number of rows changed.
func (c *Conn) Change(query string, args ...any) (int64, error) {
	s, err := c.Prepare(query)
	if err != nil {
		return 0, err
	}
	res, err := s.Exec(args...)
	if err != nil {
		return 0, Classify(err)
	}
	return res.RowsAffected()
}

// Script runs several statements without arguments, unprepared.
func (c *Conn) Script(text string) error {
	_, err := c.conn.ExecContext(context.Background(), text)
	return Classify(err)
}

// Row reads one row into dest; sql.ErrNoRows when there is none.
func (c *Conn) Row(query string, args []any, dest ...any) error {
	s, err := c.Prepare(query)
	if err != nil {
		return err
	}
	return Classify(s.QueryRow(args...).Scan(dest...))
}

// Int reads one number.
func (c *Conn) Int(query string, args ...any) (int64, error) {
	var n int64
	err := c.Row(query, args, &n)
	return n, err
}

// Rows reads all rows, calling scan for each.
func (c *Conn) Rows(query string, args []any, scan func(*sql.Rows) error) error {
	s, err := c.Prepare(query)
	if err != nil {
		return err
	}
	rows, err := s.Query(args...)
	if err != nil {
		return Classify(err)
	}
	for rows.Next() {
		if err := scan(rows); err != nil {
			return errors.Join(Classify(err), rows.Close())
		}
	}
	return Classify(errors.Join(rows.Err(), rows.Close()))
}
