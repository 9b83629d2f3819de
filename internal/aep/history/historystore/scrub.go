package historystore

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// scrubPages is how many pages one read examines.
const scrubPages = 256

// scrub zeroes the unallocated space in the pages that hold rows. When SQLite
// rebuilds a page, it leaves copies of rows there, which secure_delete misses.
func (l *Log) scrub(ctx context.Context) error {
	var count int
	err := l.db.Read(func(c *sqldb.Conn) error { return c.Row("PRAGMA page_count", nil, &count) })
	for first := 1; err == nil && first <= count; first += scrubPages {
		err = l.scrubRange(ctx, first, min(first+scrubPages-1, count))
	}
	return err
}

// scrubRange takes the write lock only if there is something to zero.
func (l *Log) scrubRange(ctx context.Context, first, last int) error {
	found := false
	err := l.db.Snapshot(func(c *sqldb.Conn) error {
		return scrubbedPages(c, first, last, func(int, []byte) error {
			found = true
			return nil
		})
	})
	if err != nil {
		return err
	}
	if !found {
		return ctx.Err()
	}
	return l.write(ctx, func(c *sqldb.Conn, _ *totals) error {
		return scrubbedPages(c, first, last, func(number int, page []byte) error {
			return c.Exec("UPDATE sqlite_dbpage SET data = ? WHERE pgno = ?", page, number)
		})
	})
}

// scrubbedPages calls f with a clean copy of each page that has leftovers.
func scrubbedPages(c *sqldb.Conn, first, last int, f func(number int, page []byte) error) error {
	for number := first; number <= last; number++ {
		var page []byte
		if err := c.Row("SELECT data FROM sqlite_dbpage WHERE pgno = ?", []any{number}, &page); err != nil {
			return err
		}
		if gap := unallocated(page); bytes.Count(gap, []byte{0}) < len(gap) {
			clear(gap)
			if err := f(number, page); err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	// tableLeaf is the first byte of a page that holds rows.
	tableLeaf = 0x0d
	// maxPages (832 GiB) keeps the pages that begin with a page number, overflow
	// and freelist pages, from beginning with tableLeaf.
	maxPages = tableLeaf<<24 - 1
)

// unallocated returns the space between a table leaf's cell pointers and its
// cells, and nil for other pages. See https://sqlite.org/fileformat2.html#b_tree_pages.
func unallocated(page []byte) []byte {
	const headerBytes = 8
	if len(page) < headerBytes || page[0] != tableLeaf {
		return nil
	}
	cells, end := int(binary.BigEndian.Uint16(page[3:])), int(binary.BigEndian.Uint16(page[5:]))
	if start := headerBytes + 2*cells; start <= end && end <= len(page) {
		return page[start:end]
	}
	return nil
}
