package sqldb

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// checkLoss gets the result of a step before a transaction's first write. It returns that, or
// the loss if there is one.
func (d *DB) checkLoss(err error) error {
	w := &d.disk
	isOpen := d.Guard != nil
	isNew := w.lost == nil
	switch {
	case !isNew:
	case errors.Is(err, ErrWritesLost):
		w.lost = err
	case isOpen && (Damaged(err) || readFailed(err)) && d.needsRepair() && w.showsLoss(err):
		// The lost pages are among those that SQLite reads first, so no repair gets to start.
		w.lost = fmt.Errorf("%w: %v", ErrWritesLost, err) // the file itself is not damaged
	default:
		return err
	}
	if isOpen && isNew { // the process may end for another error that the loss causes
		d.opt.Logger.Error("nothing can be stored until a restart: "+d.opt.whatIsLost(), "path", d.opt.Path, "error", w.lost)
	}
	if isOpen && d.opt.OnLoss != nil {
		d.opt.OnLoss(fmt.Errorf("%s: %w; %s", d.opt.Path, w.lost, d.opt.whatIsLost()))
	}
	return w.lost
}

// schemaBytes is the start of a database, where the list of its tables usually is.
const schemaBytes = 1 << 20

// showsLoss reports whether lost pages explain an error of SQLite's. A disk that fails reads
// causes the same errors, and may recover.
func (w *diskWatch) showsLoss(cause error) bool {
	if w.db == nil {
		return false
	}
	_, inWAL, walErr := platform.FirstLost(w.wal, math.MaxInt64)
	_, inDB, dbErr := platform.FirstLost(w.db, schemaBytes)
	return walErr == nil && dbErr == nil && (inWAL || inDB || Damaged(cause))
}

func (o Options) whatIsLost() string {
	if !o.syncsCommits() {
		return "what was acknowledged since the last sync may be lost"
	}
	return "each acknowledged write was synced, and is lost only if the disk has not kept it"
}

// SQLite's readers lock these bytes of a database.
// See https://sqlite.org/fileformat2.html#the_lock_byte_page.
const (
	sharedLockOffset = 1<<30 + 2
	sharedLockBytes  = 510
)

// keepWAL makes the watch look like another reader until it closes. Otherwise the last
// connection would run a checkpoint, which copies lost frames into the database unchecked,
// and then remove the WAL that the next start needs for its repair.
func (w *diskWatch) keepWAL() error {
	return platform.LockBytes(w.db, sharedLockOffset, sharedLockBytes, false)
}

func (o Options) syncsCommits() bool { return o.Synchronous != "NORMAL" && o.Synchronous != "OFF" }

// Synced runs write with its commits synced, whatever Options.Synchronous says. No transaction
// may be open.
func (d *DB) Synced(write func() error) error {
	if d.opt.syncsCommits() || d.disk.syncing {
		return write()
	}
	d.disk.syncing = true
	defer func() { d.disk.syncing = false }()
	if err := d.Writer.Script("PRAGMA synchronous = FULL"); err != nil {
		return err
	}
	return errors.Join(write(), d.Writer.Script("PRAGMA synchronous = "+d.opt.Synchronous))
}

// testDisk syncs one commit that changes nothing, before the first that is not synced. The last
// process may have ended for a loss. A disk that still fails would lose the next commits too,
// and so end each process in turn (R3973).
func (d *DB) testDisk() error {
	if !d.disk.untested {
		return nil
	}
	err := d.Synced(func() error {
		_, err := d.Writer.Transaction(func(c *Conn) error {
			version, err := c.Int("PRAGMA user_version")
			if err != nil {
				return err
			}
			return c.Script(fmt.Sprint("PRAGMA user_version = ", version))
		})
		return err
	})
	d.disk.untested = err != nil
	return err
}

// cutLostTail shortens a WAL to the part before its first lost block, and reports whether it has.
//
// A start reads the WAL up to the first frame that is not sound, such as that of a commit which
// the disk has failed. If ext4 answers that read with EIO (see platform.ZeroLost), SQLite gives
// up with error 8458, at every start. No frame after that block could be used anyway.
func cutLostTail(o Options) (isCut bool, err error) {
	path, err := filepath.EvalSymlinks(o.Path)
	if err != nil {
		return false, err
	}
	db, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = db.Close() }() // only for the lock
	if err := platform.LockBytes(db, sharedLockOffset, sharedLockBytes, true); err != nil {
		return false, fmt.Errorf("%w: %w", ErrInUse, err) // its index may list those frames
	}
	wal, err := os.OpenFile(path+"-wal", os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = wal.Close() }() // the repair at the start syncs it
	end, found, err := platform.FirstLost(wal, math.MaxInt64)
	if !found {
		return false, err
	}
	if !o.syncsCommits() && o.BeforeCut != nil {
		if err := o.BeforeCut(); err != nil {
			return false, err
		}
	}
	o.Logger.Warn("the disk has lost the end of the write-ahead log; opening the database without it: "+o.whatIsLost(), "path", o.Path)
	return true, wal.Truncate(end)
}
