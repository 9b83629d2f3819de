package sqldb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// See https://sqlite.org/fileformat2.html#the_write_ahead_log.
const (
	walHeaderBytes   = 32
	frameHeaderBytes = 24
)

// walExtent describes the committed part of a WAL.
type walExtent struct {
	frames    int64
	moved     int64 // so many of the first frames count as copied to the database
	pageBytes int64
}

// offset returns where a frame begins, counting from 0.
func (e walExtent) offset(frame int64) int64 {
	return walHeaderBytes + frame*(frameHeaderBytes+e.pageBytes)
}

// rewrite repeats and syncs all writes since the WAL's last restart. It needs the write lock,
// and changes nothing that SQLite reads.
func (d *DB) rewrite() error {
	e, err := d.measureWAL()
	if err != nil || e.frames <= 0 {
		return err
	}
	w := &d.disk
	return cmp.Or(w.rewrite(e), w.wal.Sync(), w.db.Sync())
}

// measureWAL opens a connection, because SQLite refuses the pragma within a transaction.
func (d *DB) measureWAL() (e walExtent, err error) {
	c, err := Open(Source(d.opt.Path, d.opt.Busy))
	if err != nil {
		return e, err
	}
	var busy int64
	err = c.Row("PRAGMA wal_checkpoint(NOOP)", nil, &busy, &e.frames, &e.moved)
	if err == nil && busy != 0 {
		err = ErrBusy
	}
	return e, errors.Join(err, c.Row("PRAGMA page_size", nil, &e.pageBytes), c.Close())
}

func (w *diskWatch) rewrite(e walExtent) error {
	latest, err := latestFrames(w.wal, e)
	if err != nil {
		return err
	}
	if err := platform.Rewrite(w.wal, e.offset(e.frames)); err != nil {
		return err
	}
	size := Size(w.db.Name())
	page := make([]byte, e.pageBytes)
	for at, frame := range latest {
		// The pages of later frames belong to the next checkpoint, which another process may
		// be running now. Those past the end were removed when the database shrank.
		if frame >= e.moved || at >= size {
			continue
		}
		if _, err := w.wal.ReadAt(page, e.offset(frame)+frameHeaderBytes); err != nil {
			return err
		}
		if _, err := w.db.WriteAt(page, at); err != nil {
			return err
		}
	}
	return nil
}

// latestFrames returns the last frame of each page, by the page's offset in the database.
func latestFrames(wal io.ReaderAt, e walExtent) (map[int64]int64, error) {
	var salt [8]byte // each frame repeats it
	if _, err := wal.ReadAt(salt[:], 16); err != nil {
		return nil, err
	}
	latest := map[int64]int64{}
	var header [frameHeaderBytes]byte
	for frame := range e.frames {
		if _, err := wal.ReadAt(header[:], e.offset(frame)); err != nil {
			return nil, err
		}
		page := int64(binary.BigEndian.Uint32(header[:]))
		if page == 0 || !bytes.Equal(header[8:16], salt[:]) {
			return nil, fmt.Errorf("frame %d of the write-ahead log is lost: restart all programs that use the database", frame+1)
		}
		latest[(page-1)*e.pageBytes] = frame
	}
	return latest, nil
}
