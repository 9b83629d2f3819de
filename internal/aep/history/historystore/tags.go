package historystore

import (
	"database/sql"
	"hash/crc32"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// blockRows is how many consecutive numbers are tagged at once. Each row may cost a request
	// to the disk, for which the commit waits.
	blockRows = 16
	// maxBlocks bounds the tags to about 2 MiB. Trimming a holder needs one block at a time.
	maxBlocks = 16384
)

// rowTags remembers whose rows a trim has passed. The file has no exact index of a holder's rows
// (see runs), so without the tags each holder's trim would read the rows of all the others again.
//
// A tag is a hash of the holder's name. It may also match another holder's row, or one that is
// gone, but it never misses a row: holders do not change, and numbers are not reused. The tags
// last as long as their totals, so a rollback, which brings rows back, ends them.
type rowTags struct {
	blocks map[uint64][]uint16 // by their first number; the log's last block is shorter
}

// tagOf is never 0, which stands for no row.
func tagOf(holder []byte) uint16 { return max(uint16(crc32.ChecksumIEEE(holder)), 1) }

// find returns the first numbers in [from, end) that may be a holder's rows, and where to go on.
// Once it has one, it reads no further block. No later append may get a number below end.
func (g *rowTags) find(c *sqldb.Conn, holder string, from, end uint64) (numbers []uint64, next uint64, err error) {
	want := tagOf([]byte(holder))
	for next = from; next < end; {
		first := next - next%blockRows
		blockEnd := min(first+blockRows, end)
		tags := g.blocks[first]
		if first+uint64(len(tags)) < blockEnd {
			if len(numbers) > 0 {
				break
			}
			if tags, err = g.readBlock(c, first, blockEnd); err != nil {
				return nil, 0, err
			}
		}
		for ; next < blockEnd; next++ {
			if tags[next-first] == want {
				numbers = append(numbers, next)
			}
		}
	}
	return numbers, next, nil
}

// knownFirst returns the first number in [from, end) that may be a holder's row, if the tags up to
// there are known and it is near.
func (g *rowTags) knownFirst(holder string, from, end uint64) (number uint64, ok bool) {
	want := tagOf([]byte(holder))
	end = min(end, from+runRows)
	for number = from; number < end; {
		place := number % blockRows
		tags := g.blocks[number-place]
		if place >= uint64(len(tags)) {
			break
		}
		if i := slices.Index(tags[place:], want); i >= 0 {
			return number + uint64(i), number+uint64(i) < end
		}
		number += uint64(len(tags)) - place
	}
	return 0, false
}

// readBlock keeps and returns the tags of the block that begins at first, at least up to the number end.
func (g *rowTags) readBlock(c *sqldb.Conn, first, end uint64) ([]uint16, error) {
	tags := make([]uint16, blockRows)
	known := end - first
	const query = "SELECT number, " + holderColumn + " FROM batches WHERE number >= ? AND number < ?"
	var number int64
	var holder sql.RawBytes
	err := c.Rows(query, []any{first, first + blockRows}, func(rows *sql.Rows) error {
		if err := rows.Scan(&number, &holder); err != nil {
			return err
		}
		place := uint64(number) % blockRows
		tags[place] = tagOf(holder)
		known = max(known, place+1)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if g.blocks == nil || len(g.blocks) >= maxBlocks {
		g.blocks = map[uint64][]uint16{}
	}
	g.blocks[first] = tags[:known]
	return tags[:known], nil
}
