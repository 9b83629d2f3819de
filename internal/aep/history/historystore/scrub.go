package historystore

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/binary"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// scrubPages is how many pages one read examines.
const scrubPages = 256

// selectTablePages returns the pages of a range that begin with one of two bytes, and so spares
// copying the overflow pages. sqlite_dbpage can seek only to a single number.
const selectTablePages = `WITH RECURSIVE numbers (n) AS (VALUES (?1) UNION ALL SELECT n + 1 FROM numbers WHERE n < ?2)
	SELECT pgno, data FROM numbers CROSS JOIN sqlite_dbpage ON pgno = n WHERE substr(data, 1, 1) IN (?3, ?4)`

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
	pages := map[int][]byte{}
	err := c.Rows(selectTablePages, []any{first, last, []byte{tableLeaf}, []byte{tableInterior}}, func(rows *sql.Rows) error {
		var number int
		var page []byte
		err := rows.Scan(&number, &page)
		pages[number] = page
		return err
	})
	if err != nil {
		return err
	}
	for number, page := range pages {
		gap, err := leftovers(c, number, page)
		if err != nil {
			return err
		}
		if bytes.Count(gap, []byte{0}) < len(gap) {
			clear(gap)
			if err := f(number, page); err != nil {
				return err
			}
		}
	}
	return nil
}

// leftovers returns the part of a page that may have copies of rows. A table's root
// held rows until they outgrew it, and a backup or restore leaves them there.
func leftovers(c *sqldb.Conn, number int, page []byte) ([]byte, error) {
	if len(page) == 0 || page[0] != tableInterior {
		return unallocated(page), nil
	}
	// In a very large file, an overflow page may begin with the same byte.
	roots, err := c.Int("SELECT count(*) FROM sqlite_schema WHERE rootpage = ?", number)
	if err != nil || roots == 0 {
		return nil, err
	}
	return gapAfter(page, interiorHeaderBytes), nil
}

const (
	leafHeaderBytes     = 8
	interiorHeaderBytes = 12
	// tableInterior is the first byte of a page that points to a table's other pages.
	tableInterior = 0x05
	// tableLeaf is the first byte of a page that holds rows.
	tableLeaf = 0x0d
	// maxPages (832 GiB) keeps the pages that begin with a page number, overflow
	// and freelist pages, from beginning with tableLeaf.
	maxPages = tableLeaf<<24 - 1
)

// unallocated returns the space between a table leaf's cell pointers and its
// cells, and nil for other pages. See https://sqlite.org/fileformat2.html#b_tree_pages.
func unallocated(page []byte) []byte {
	if len(page) < leafHeaderBytes || page[0] != tableLeaf {
		return nil
	}
	return gapAfter(page, leafHeaderBytes)
}

// gapAfter returns the space between the cell pointers, which follow the header, and the cells.
func gapAfter(page []byte, headerBytes int) []byte {
	cells, end := int(binary.BigEndian.Uint16(page[3:])), int(binary.BigEndian.Uint16(page[5:]))
	if start := headerBytes + 2*cells; start <= end && end <= len(page) {
		return page[start:end]
	}
	return nil
}
