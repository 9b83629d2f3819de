package sqldb

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"modernc.org/sqlite"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Closing any descriptor of a file releases the process's ordinary locks on it. Linux's open
// file description locks stay, so a diskWatch may open the database too.
func init() {
	_, _ = sqlite.OFDLocking(true) // without them, nothing is watched
}

// diskWatch notices writes that the disk has refused (SQLDB-6). SQLite assumes that a sync
// covers all earlier writes, which is false after a failure (see platform.Rewrite):
//
//   - The WAL's checksums form a chain, so a frame that is only in the cache takes all later
//     commits with it at a power cut. A start adopts such frames from a failed commit.
//   - A checkpoint that succeeds after a failed one lets the WAL restart, although pages
//     are missing from the database on the disk.
//
// SQLite's errors cannot serve: it hides those of automatic checkpoints, and another process
// may have met the failure. Linux reports it to each descriptor, so the watch has its own.
//
// A repair needs the WAL's frames, which the kernel may drop from its cache at any time. If it
// has, SQLite's index of the WAL still lists them, and no transaction can succeed until the
// last process has closed the database. That is a loss. Any other error of a repair, such as
// a write that fails again, may pass.
type diskWatch struct {
	db, wal  *os.File // nil until open
	suspect  bool     // the disk may lack what the cache shows
	lost     error    // an ErrWritesLost; suspect stays true
	untested bool     // see testDisk
	syncing  bool     // within Synced
	loggedAt time.Time
}

// open must follow a read, which keeps other processes from removing the WAL.
func (w *diskWatch) open(path string) error {
	if w.db != nil || !sqlite.OFDLockingEnabled() {
		return nil
	}
	path, err := filepath.EvalSymlinks(path) // a WAL beside a link is not the one that SQLite uses
	if err != nil {
		return err
	}
	wal, err := os.OpenFile(path+"-wal", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	db, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return errors.Join(err, wal.Close())
	}
	w.db, w.wal = db, wal
	return nil
}

func (w *diskWatch) close() error {
	if w.db == nil {
		return nil
	}
	return errors.Join(w.db.Close(), w.wal.Close())
}

// Repair writes again what the disk has refused, if anything. Each transaction of the
// writer begins with that, so a store calls it only to notice a failure while it is idle.
func (d *DB) Repair() error {
	if !d.needsRepair() {
		return nil
	}
	defer d.Writer.Rollback()
	return d.Writer.Begin()
}

// repairInherited treats the WAL of another process as suspect, because that process may have
// been the only one to hear of a failure. Opening fails only for a loss. After any other error,
// the first transaction repeats the repair.
func (d *DB) repairInherited() error {
	d.disk.suspect = true
	d.disk.untested = !d.opt.syncsCommits()
	if err := d.Writer.setBusyTimeout(0); err != nil {
		return err
	}
	if err := d.Repair(); errors.Is(err, ErrWritesLost) {
		return fmt.Errorf("%w: stop all programs that have the database open, then start again", err)
	}
	return d.Writer.setBusyTimeout(d.opt.Busy)
}

// needsRepair costs two system calls.
func (d *DB) needsRepair() bool {
	if w := &d.disk; w.db != nil {
		if err := cmp.Or(platform.WriteFailure(w.db), platform.WriteFailure(w.wal)); err != nil {
			d.noteDiskFailure(err)
		}
	}
	return d.disk.suspect
}

func (d *DB) noteDiskFailure(err error) {
	if time.Since(d.disk.loggedAt) >= time.Minute {
		d.disk.loggedAt = time.Now()
		d.opt.Logger.Error("the disk has failed a write; writing the data again before storing more", "path", d.opt.Path, "error", err)
	}
	d.disk.suspect = true
}

// afterBegin gets the result of the writer's BEGIN, and returns that of Begin.
func (d *DB) afterBegin(err error) error {
	if err == nil && d.disk.lost == nil {
		err = d.repairLocked()
	}
	return d.checkLoss(err)
}

// repairLocked runs with SQLite's write lock, before the transaction's first write. Until that
// write the WAL cannot restart, so it still has all that the database may lack.
func (d *DB) repairLocked() error {
	if !d.needsRepair() {
		return nil
	}
	err := d.disk.open(d.opt.Path)
	if err == nil && d.disk.db != nil {
		err = d.rewrite()
	}
	if errors.Is(err, ErrWritesLost) {
		return err
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	if err != nil {
		d.noteDiskFailure(err)
		return fmt.Errorf("repeating failed writes: %w", err)
	}
	d.disk.suspect = false
	return nil
}
