package sqldb

import (
	"fmt"
	"math"
	"path/filepath"
)

// PageBytes is the size of a page.
const PageBytes = 4096

// The reserve is a quarter of the space that a database can get, up to
// maxReserveBytes. It holds the WAL, without which not even a deletion commits.
const (
	reserveShare    = 4
	maxReserveBytes = 64 << 20
)

// Begin starts a transaction like Conn.Begin, in turn with other processes. On a
// volume that is nearly full, the transaction fails with ErrDiskFull rather than
// grow the file into the reserve (SQLDB-5).
func (d *DB) Begin() error {
	if err := d.checkLoss(d.keepReserve()); err != nil {
		return err
	}
	err := d.Turnstile.Pass(func() error {
		if err := d.testDisk(); err != nil {
			return err
		}
		return d.Writer.Begin()
	})
	if err == nil {
		d.padWAL()
	}
	return err
}

// Room returns how many bytes the transaction of the last Begin may write, so
// that the volume can hold them twice: in the WAL and in the file.
func (d *DB) Room() int64 {
	if d.roomyPages == 0 {
		return math.MaxInt64
	}
	return d.room
}

// keepReserve fits SQLite's limits to the free space. Far from the end of the
// volume it costs two system calls.
func (d *DB) keepReserve() error {
	c, wal := d.Writer, Size(d.opt.Path+"-wal")
	free, err := d.opt.FreeBytes(filepath.Dir(d.opt.Path))
	if err != nil || free-wal >= 2*maxReserveBytes { // a checkpoint may add the whole WAL to the file
		if d.roomyPages == 0 {
			return nil
		}
		if err = d.setLimits(d.roomyPages, math.MaxInt64); err == nil {
			d.roomyPages = 0
		}
		return err
	}
	if d.roomyPages == 0 {
		if d.roomyPages, err = c.Int("PRAGMA max_page_count"); err != nil {
			return err
		}
	}
	space := free + Size(d.opt.Path) + wal
	reserve := min(space/reserveShare, maxReserveBytes)
	if wal > reserve/2 {
		resume := d.pauseReads()
		pages, moved := d.checkpoint()
		resume()
		if moved < pages && pages*PageBytes > reserve/2 {
			return ErrLongRead
		}
	}
	pages, err := c.Int("PRAGMA page_count")
	if err != nil {
		return err
	}
	d.room = max(space-pages*PageBytes-reserve/2, 0) / 2
	return d.setLimits(min(d.roomyPages, (space-reserve)/PageBytes, pages+d.room/PageBytes), reserve/2)
}

// setLimits bounds the file, and the WAL between transactions. SQLite keeps a
// file that is larger already at its size.
func (d *DB) setLimits(pages, walBytes int64) error {
	return d.Writer.Script(fmt.Sprintf("PRAGMA max_page_count = %d; PRAGMA journal_size_limit = %d; PRAGMA wal_autocheckpoint = %d",
		max(pages, 1), min(walBytes, WALKeepBytes), min(walBytes/2/PageBytes+1, int64(d.opt.AutoCheckpointPages))))
}
