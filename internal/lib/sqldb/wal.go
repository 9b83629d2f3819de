package sqldb

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// Limits of the write-ahead log (WAL). A page is 4 KiB.
const (
	// checkpointPages is the estimated growth after which a Writer may run a
	// checkpoint, once it has sent its answers. See checkpointDue.
	checkpointPages = 1000
	// AutoCheckpointPages is the length at which SQLite runs one inside a commit.
	AutoCheckpointPages = 4000
	// LongWALPages indicates that overlapping reads keep the WAL from restarting.
	// Left alone, 213 MB of pushes made a WAL of 213 MB.
	LongWALPages = 2 * AutoCheckpointPages
	// WALKeepBytes is the size that the file is truncated to when it restarts.
	WALKeepBytes = 64 << 20
	// walStepBytes holds about 30 small commits, and takes about as long to write as one sync.
	walStepBytes = 256 << 10
)

// EnableWAL switches the database to a write-ahead log. It retries for the
// connection's busy timeout: when two processes switch a new file at once, SQLite
// fails one of them without waiting.
func (c *Conn) EnableWAL() error {
	busyMillis, err := c.Int("PRAGMA busy_timeout")
	if err != nil {
		return err
	}
	for end := time.Now().Add(time.Duration(busyMillis) * time.Millisecond); ; time.Sleep(5 * time.Millisecond) {
		var mode string
		err := c.Row("PRAGMA journal_mode = WAL", nil, &mode)
		if err == nil && mode != "wal" {
			return fmt.Errorf("no write-ahead log on this file system: journal mode is %s", mode)
		}
		if !errors.Is(err, ErrBusy) || time.Now().After(end) {
			return err
		}
	}
}

// padWAL appends zeros up to a multiple of walStepBytes, which SQLite takes for the end of the
// log. The next commits overwrite them, so their syncs need not record a new size and new
// blocks, which costs another wait for the disk. fallocate would only put that off.
//
// It needs the write lock, without which another process could append frames meanwhile.
func (d *DB) padWAL() {
	wal := d.disk.wal
	if wal == nil || d.roomyPages != 0 || !d.opt.syncsCommits() {
		return
	}
	if end, err := wal.Seek(0, io.SeekEnd); err == nil && end%walStepBytes != 0 {
		_, _ = wal.WriteAt(make([]byte, walStepBytes-end%walStepBytes), end) // the commit meets the same error, if it matters
	}
}

// Checkpoint copies the WAL into the database as far as readers allow, and
// returns its length in pages. If it fails, the pages stay safely in the WAL.
// While a repair is due, it does nothing and returns 0.
func (d *DB) Checkpoint() (pages int64) {
	pages, _ = d.checkpoint()
	return pages
}

func (d *DB) checkpoint() (pages, moved int64) {
	if d.needsRepair() {
		return 0, 0 // SQLite would copy lost frames without checking them
	}
	var busy int64
	_ = d.Writer.Row("PRAGMA wal_checkpoint(PASSIVE)", nil, &busy, &pages, &moved)
	return pages, moved
}

// CheckpointPaused runs Checkpoint with this process's reads paused. Later
// reads do not need the WAL, so the next transaction can restart it.
func (d *DB) CheckpointPaused() (pages int64) {
	resume := d.pauseReads()
	defer resume()
	return d.Checkpoint()
}

// BoundWAL runs a checkpoint, and pauses reads for another if the WAL is long.
func (d *DB) BoundWAL() {
	switch pages := d.Checkpoint(); {
	case pages < LongWALPages:
		d.pauseAt = 0
	case pages >= d.pauseAt:
		// A pause does not help against a reader in another process, so do not
		// repeat it at every checkpoint.
		d.pauseAt = d.CheckpointPaused() + LongWALPages
	}
}

// truncateWait bounds how long TruncateWAL holds up writers while it waits for
// another process.
const truncateWait = 50 * time.Millisecond

// TruncateWAL copies the WAL into the database and empties it, so that neither
// holds old versions of pages. It returns ErrBusy while another process needs them.
func (d *DB) TruncateWAL() error {
	if err := d.Repair(); err != nil {
		return err
	}
	resume := d.pauseReads()
	defer resume()
	if err := d.Writer.setBusyTimeout(truncateWait); err != nil {
		return err
	}
	var busy, pages, moved int64
	err := d.Turnstile.Pass(func() error {
		return d.Writer.Row("PRAGMA wal_checkpoint(TRUNCATE)", nil, &busy, &pages, &moved)
	})
	if err == nil && busy != 0 {
		err = fmt.Errorf("%w: another process is using the write-ahead log", ErrBusy)
	}
	return errors.Join(err, d.Writer.setBusyTimeout(d.opt.Busy))
}
