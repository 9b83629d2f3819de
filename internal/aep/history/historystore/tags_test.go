package historystore

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Covers R1811.
func TestFleetsWithTheSameTagStayApart(t *testing.T) {
	other := ""
	for i := 0; tagOf([]byte(fleetPrefix+other)) != tagOf([]byte("fg")); i++ {
		other = fmt.Sprint(i)
	}
	l := stepped(t, 4000)
	commit(t, l, slices.Concat(sized(1, other, 1000), sized(3, "g", 1000))...)
	commit(t, l, sized(1, "g", 1000)...)
	if rows := allRows(t, l); len(rows) != 4 || rows[0].number != 1 {
		t.Errorf("left %+v", rows)
	}
}

func TestLaterTrimsReuseTheTags(t *testing.T) {
	l := stepped(t, 600*1000)
	for range 301 {
		commit(t, l, slices.Concat(sized(1, "b", 1000), sized(1, "g", 1000))...)
	}
	before := state(t, l).First
	tags := l.committed.totals.tags.blocks[0]
	commit(t, l, sized(20, "g", 1000)...)
	after := l.committed.totals.tags.blocks[0]
	if state(t, l).First == before || len(tags) == 0 || &after[0] != &tags[0] {
		t.Error("the next trim has not used the same tags")
	}
}

// Covers R4540. Old rows are often on the disk, and a large one costs a request.
func TestATrimReadsFewRowsBeyondThoseThatItDrops(t *testing.T) {
	l := stepped(t, 600*1000)
	for range 301 {
		batches := slices.Concat(sized(1, "b", 1000), sized(1, "g", 1000))
		for i := range batches {
			batches[i].Parts[0].Data = make([]byte, sqldb.PageBytes)
		}
		commit(t, l, batches...)
	}
	wantRowCount(t, l, 600)
	read := 0
	for _, tags := range l.committed.totals.tags.blocks {
		read += len(tags)
	}
	if read > 20 {
		t.Errorf("read %d rows to drop two", read)
	}
}

// Covers R1811: whichever tags are known, a trim gets a fleet's oldest rows and skips none.
func TestTheOldestRowsEndWithALargeOne(t *testing.T) {
	batches := sized(3*blockRows, "b", 1000)
	const first, large, last = blockRows + 2, blockRows + 6, 2*blockRows + 3
	for _, number := range []int{first, first + 2, large, large + 2, last} {
		batches[number-1].Fleet = "g"
	}
	batches[large-1].Parts[0].Data = make([]byte, sqldb.PageBytes)
	l := stepped(t, 0)
	commit(t, l, batches...)
	commit(t, l, sized(1, "b", 1000)...) // the last commit is spared

	f := func(dropped uint64, atLeast int64, want ...uint64) {
		t.Helper()
		for _, known := range [][]uint64{nil, {0}, {0, 1}, {0, 2}, {0, 1, 2}} {
			wantErr(t, l.read(func(c *sqldb.Conn, kept *totals) error {
				kept.tags = new(rowTags)
				for _, block := range known {
					_, err := kept.tags.readBlock(c, block*blockRows, (block+1)*blockRows)
					wantErr(t, err, nil)
				}
				h := *kept.holder("fg")
				h.dropped.Batch = dropped
				rows, err := kept.oldestOf(c, h, atLeast, kept.last)
				if !slices.EqualFunc(rows, want, func(r oldRow, number uint64) bool { return r.number == number }) {
					t.Errorf("after row %d, with the blocks %v: got %+v, want %v", dropped, known, rows, want)
				}
				return err
			}), nil)
		}
	}
	f(0, 1000, first)
	f(0, 1001, first, first+2)
	f(0, math.MaxInt64, first, first+2, large)
	f(first+2, math.MaxInt64, large)
	f(large+2, math.MaxInt64, last)
	f(last, math.MaxInt64)
}

func TestTagsEndWithARollback(t *testing.T) {
	l := stepped(t, 4000)
	commit(t, l, slices.Concat(sized(3, "g", 1000), sized(1, "b", 1000))...)
	wantErr(t, l.write(t.Context(), func(c *sqldb.Conn, kept *totals) error {
		wantErr(t, c.Exec("DELETE FROM batches WHERE number = 1"), nil)
		_, _, err := kept.tags.find(c, "fg", 1, 5)
		wantErr(t, err, nil)
		return history.ErrUnsaved
	}), history.ErrUnsaved)
	commit(t, l, sized(1, "g", 1000)...)
	if first := allRows(t, l)[0].number; first != 2 {
		t.Errorf("the first row is %d", first)
	}
}

func TestTagsAreBounded(t *testing.T) {
	wantErr(t, stepped(t, 0).read(func(c *sqldb.Conn, kept *totals) error {
		for i := range uint64(maxBlocks + 1) {
			_, _, err := kept.tags.find(c, "fg", i*blockRows, (i+1)*blockRows)
			wantErr(t, err, nil)
		}
		if n := len(kept.tags.blocks); n > maxBlocks {
			t.Errorf("%d blocks", n)
		}
		return nil
	}), nil)
}
