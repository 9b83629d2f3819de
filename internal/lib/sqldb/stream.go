package sqldb

import (
	"bufio"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// ErrNotWhole means that a copy of a database is shorter or longer than it says.
var ErrNotWhole = errors.New("the copy is not whole")

var errNoDatabase = errors.New("the input is not a SQLite database")

// The header of a database. See https://sqlite.org/fileformat2.html#the_database_header.
const (
	headerBytes = 100
	headerMagic = "SQLite format 3\x00"

	pageSizeAt  = 16
	versionsAt  = 18 // two bytes, which are 2 for a database with a WAL
	pageCountAt = 28
	freelistAt  = 32
)

// streamBytes is the size of one write of Stream.
const streamBytes = 64 << 10

// Stream writes one consistent state of the database to w, as a database file, and
// returns the number of bytes written.
//
// It copies pages from a snapshot. CopyTo's compact copy would need a file, and the only
// writable place in a container is the store's own volume, where that file would push out
// the store's data (SQLDB-5). In return, the WAL cannot restart until w has taken it all.
//
// The last page is written only if verify succeeds, so a bad copy is never a whole one.
func (c *Conn) Stream(w io.Writer, verify func() error) (bytes int64, err error) {
	if err := c.Exec("BEGIN"); err != nil {
		return 0, err
	}
	defer c.Rollback()
	pages, err := c.Int("PRAGMA page_count")
	if err != nil {
		return 0, err
	}
	free, err := c.freePages(pages)
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriterSize(w, streamBytes)
	var page []byte
	err = c.Rows("SELECT pgno, data FROM sqlite_dbpage ORDER BY pgno", nil, func(rows *sql.Rows) error {
		var number int64
		if err := rows.Scan(&number, &page); err != nil {
			return err
		}
		if number == 1 { // without a WAL, the copy can be read in a read-only directory
			copy(page[versionsAt:], "\x01\x01")
			binary.BigEndian.PutUint32(page[pageCountAt:], uint32(pages))
		}
		if free.Bit(int(number)) == 1 { // it may hold deleted rows
			clear(page)
		}
		if number == pages {
			if err := verify(); err != nil {
				return err
			}
		}
		n, err := out.Write(page)
		bytes += int64(n)
		return err
	})
	if err != nil {
		return bytes, err
	}
	return bytes, out.Flush()
}

// freePages returns a bit for each unused page, by its number. The list of those pages is
// a chain of trunk pages, each with the next trunk's number, a count, and that many numbers.
func (c *Conn) freePages(pages int64) (*big.Int, error) {
	const query = "SELECT data FROM sqlite_dbpage WHERE pgno = ?"
	var page []byte
	if err := c.Row(query, []any{1}, &page); err != nil {
		return nil, err
	}
	free := new(big.Int)
	trunk := binary.BigEndian.Uint32(page[freelistAt:])
	for seen := int64(0); trunk != 0; seen++ {
		if seen == pages || int64(trunk) > pages {
			return nil, errors.New("the database is damaged: its list of free pages has no end")
		}
		if err := c.Row(query, []any{trunk}, &page); err != nil {
			return nil, err
		}
		count := min(binary.BigEndian.Uint32(page[4:]), uint32(len(page)/4-2))
		for i := range count {
			if number := binary.BigEndian.Uint32(page[8+4*i:]); int64(number) <= pages {
				free.SetBit(free, int(number), 1)
			}
		}
		trunk = binary.BigEndian.Uint32(page)
	}
	return free, nil
}

// Receive writes the database that r holds to a new private file, which gets its
// directory's owner. It reads r to its end, but no further than the database's header says.
// After an error, the caller removes the file.
func Receive(r io.Reader, path string) error {
	header := make([]byte, headerBytes)
	n, err := io.ReadFull(r, header)
	switch {
	case err == io.EOF:
		return errors.New("the input is empty")
	case err == io.ErrUnexpectedEOF:
		return fmt.Errorf("%w: it ends after %d bytes", ErrNotWhole, n)
	case err != nil:
		return err
	}
	want := sizeIn(header)
	if want == 0 {
		return errNoDatabase
	}
	f, err := platform.CreateOwned(path, 0o600)
	if err != nil {
		return err
	}
	var rest int64
	err = platform.MakePrivate(path)
	if err == nil {
		_, err = f.Write(header)
	}
	if err == nil {
		rest, err = io.Copy(f, io.LimitReader(r, want-headerBytes+1))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if headerBytes+rest > want {
		return fmt.Errorf("%w: it goes on after its %d bytes, so something has changed it on the way", ErrNotWhole, want)
	}
	if err := CheckLength(path); err != nil {
		return err
	}
	return platform.Sync(path)
}

// CheckLength returns ErrNotWhole if a database file is cut short. SQLite notices missing
// pages, but reads a missing part of the last one as zeros. A file with a WAL always passes,
// because the WAL may have the rest, and so does one that is no database.
//
// Call it only while this process has no lock on the file: closing it would release them.
func CheckLength(path string) error {
	if Size(path) < headerBytes || Size(path+"-wal") > 0 {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	header := make([]byte, headerBytes)
	_, err = io.ReadFull(f, header)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if got, want := Size(path), sizeIn(header); got < want {
		return fmt.Errorf("%w: it ends after %d of its %d bytes", ErrNotWhole, got, want)
	}
	return nil
}

// sizeIn returns the size of the file that begins with header, or 0 if it is no database.
func sizeIn(header []byte) int64 {
	pageSize := int64(binary.BigEndian.Uint16(header[pageSizeAt:]))
	if pageSize == 1 {
		pageSize = 1 << 16
	}
	if string(header[:len(headerMagic)]) != headerMagic || pageSize < 512 {
		return 0
	}
	return pageSize * int64(binary.BigEndian.Uint32(header[pageCountAt:]))
}
