package sqldb

import (
	"errors"
	"fmt"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

// Errors of a database. Each may be wrapped; use errors.Is.
var (
	// ErrBusy: another connection held the lock for longer than the busy timeout.
	ErrBusy = errors.New("store: busy")
	// ErrDiskFull: nothing was stored; reads still work.
	ErrDiskFull = errors.New("store: disk full")
	// ErrLongRead is the ErrDiskFull of a WAL that cannot restart. The volume may be half empty,
	// because it must have room to copy the whole WAL into the file.
	ErrLongRead = fmt.Errorf("%w: a long read by another process, such as a backup, "+
		"has used up the room for the write-ahead log; end that read to store again", ErrDiskFull)
	// ErrTakenAway: the database or its log was removed, replaced or cannot be
	// reached at its path.
	ErrTakenAway = errors.New("store: database was removed or replaced")
	// ErrWritesLost: the disk has failed writes, and the kernel has dropped their data. Only
	// closing the database in every process helps: it then opens with the commits before them.
	ErrWritesLost = errors.New("the disk has lost writes that cannot be repeated")
	// ErrInUse: another process has the database open.
	ErrInUse = errors.New("store: another process has the database open")
	// ErrNewerSchema: the database has tables that this program does not know.
	ErrNewerSchema = errors.New("store: database was written by a newer version")
)

// Classify wraps SQLite's lock and space errors in ErrBusy and ErrDiskFull. It
// returns other errors, and nil, unchanged.
func Classify(err error) error {
	var e *sqlite.Error
	if err == nil || !errors.As(err, &e) {
		return err
	}
	if e.Code() == sqlite3.SQLITE_IOERR_SHMSIZE { // the log's index cannot grow
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	switch e.Code() & 0xff {
	case sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED:
		return fmt.Errorf("%w: %w", ErrBusy, err)
	case sqlite3.SQLITE_FULL:
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

// FromSQLite reports whether the database failed rather than the request. If
// so, the transaction may have been rolled back.
func FromSQLite(err error) bool {
	var e *sqlite.Error
	return errors.As(err, &e)
}

// Corrupt reports whether err means that the file is damaged.
func Corrupt(err error) bool {
	e, ok := errors.AsType[*sqlite.Error](err)
	return ok && e.Code()&0xff == sqlite3.SQLITE_CORRUPT
}

// readFailed reports whether err means that a read of a file has returned EIO.
func readFailed(err error) bool {
	e, ok := errors.AsType[*sqlite.Error](err)
	return ok && e.Code() == sqlite3.SQLITE_IOERR_CORRUPTFS
}

// NotDatabase reports whether err means that the file is not a SQLite database.
func NotDatabase(err error) bool {
	e, ok := errors.AsType[*sqlite.Error](err)
	return ok && e.Code()&0xff == sqlite3.SQLITE_NOTADB
}

// Unreachable reports whether err means that the database or its auxiliary
// files could not be opened or written.
func Unreachable(err error) bool {
	e, ok := errors.AsType[*sqlite.Error](err)
	if !ok {
		return false
	}
	switch e.Code() & 0xff {
	case sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_READONLY, sqlite3.SQLITE_PERM:
		return true
	}
	return false
}

// BrokenReference reports whether err is a foreign key violation.
func BrokenReference(err error) bool {
	e, ok := errors.AsType[*sqlite.Error](err)
	return ok && e.Code() == sqlite3.SQLITE_CONSTRAINT_FOREIGNKEY
}
