package sqldb

import (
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

	// A WAL's first word says in which byte order its checksums read the data.
	littleEndianMagic = 0x377f0682
	bigEndianMagic    = 0x377f0683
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
	latest, err := repeatFrames(w.wal, platform.ZeroLost{File: w.wal}, e)
	// The pages of the database come from the WAL, so that must be safe first. If this sync
	// fails, the kernel may drop the frames again.
	if err := cmp.Or(err, w.wal.Sync()); err != nil {
		return err
	}
	return cmp.Or(w.repeatPages(latest, e), w.db.Sync())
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

// repeatPages copies again what checkpoints have copied to the database.
func (w *diskWatch) repeatPages(latest map[int64]int64, e walExtent) error {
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

// repeatFrames copies a WAL's header and committed frames, and returns the last frame of each
// page, by the page's offset in the database.
//
// The kernel may have dropped what the disk has refused. A read then returns zeros or older
// data, without an error. So only the very bytes whose checksum is right are written, and
// any others mean ErrWritesLost.
func repeatFrames(to io.WriterAt, from io.ReaderAt, e walExtent) (map[int64]int64, error) {
	var sum walChecksum
	// repeat copies the part at an offset. intact is the number of frames before it.
	repeat := func(part []byte, at, intact int64, isSound func([]byte) bool) error {
		_, err := from.ReadAt(part, at)
		if errors.Is(err, io.EOF) || (err == nil && !isSound(part)) {
			return fmt.Errorf("%w: the last %d of the %d pages in the write-ahead log are unusable", ErrWritesLost, e.frames-intact, e.frames)
		}
		if err == nil {
			_, err = to.WriteAt(part, at)
		}
		return err
	}
	if err := repeat(make([]byte, walHeaderBytes), 0, 0, sum.begin); err != nil {
		return nil, err
	}
	latest := map[int64]int64{}
	data := make([]byte, frameHeaderBytes+e.pageBytes)
	for frame := range e.frames {
		if err := repeat(data, e.offset(frame), frame, sum.next); err != nil {
			return nil, err
		}
		page := int64(binary.BigEndian.Uint32(data))
		latest[(page-1)*e.pageBytes] = frame
	}
	return latest, nil
}

// walChecksum follows the chain of checksums through a WAL, as SQLite does after a crash.
type walChecksum struct {
	order         binary.ByteOrder
	salt          [8]byte // each frame repeats it
	first, second uint32
}

// begin reports whether the WAL's header is sound.
func (s *walChecksum) begin(header []byte) bool {
	switch binary.BigEndian.Uint32(header) {
	case littleEndianMagic:
		s.order = binary.LittleEndian
	case bigEndianMagic:
		s.order = binary.BigEndian
	default:
		return false
	}
	s.salt = [8]byte(header[16:])
	s.add(header[:24])
	return s.matches(header[24:])
}

// next reports whether a frame is sound, and continues the previous one.
func (s *walChecksum) next(frame []byte) bool {
	s.add(frame[:8])
	s.add(frame[frameHeaderBytes:])
	hasPage := binary.BigEndian.Uint32(frame) != 0
	return hasPage && [8]byte(frame[8:]) == s.salt && s.matches(frame[16:])
}

func (s *walChecksum) add(data []byte) {
	for ; len(data) >= 8; data = data[8:] {
		s.first += s.order.Uint32(data) + s.second
		s.second += s.order.Uint32(data[4:]) + s.first
	}
}

func (s *walChecksum) matches(stored []byte) bool {
	return binary.BigEndian.Uint32(stored) == s.first && binary.BigEndian.Uint32(stored[4:]) == s.second
}
