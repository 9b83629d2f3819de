package historystore

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

func eraseFleet(t *testing.T, l *Log, fleet string) {
	t.Helper()
	group := history.Pack([]history.Record{{Kind: history.KindErase, Fleet: fleet, Text: []byte("end")}})
	commit(t, l, history.NewBatch{ID: rand.Text(), Fleet: fleet, Parts: []history.Group{group}})
}

// dropRow removes one row, as the oldest of the log or of its holder.
func dropRow(t *testing.T, l *Log, number uint64) {
	t.Helper()
	wantErr(t, l.write(t.Context(), func(c *sqldb.Conn, sums *totals) error {
		rows, err := selectRows(c, selectOldRows+"WHERE number = ?", []any{number}, func(oldRow) (bool, error) { return true, nil })
		if err != nil {
			return err
		}
		return l.drop(c, sums, rows, number > sums.trimmed+1)
	}), nil)
}

// wantHolders checks which fleets the shares list, and that the index has no others.
func wantHolders(t *testing.T, l *Log, want string) {
	t.Helper()
	wantErr(t, l.read(func(c *sqldb.Conn, sums *totals) error {
		got := ""
		for _, h := range sums.holders {
			if fleet, ok := strings.CutPrefix(h.name, fleetPrefix); ok {
				got += fleet
			}
		}
		strays, err := c.Int("SELECT count(*) FROM runs WHERE holder LIKE 'f%' AND instr(?, substr(holder, 2)) = 0", got)
		if got != want || strays != 0 || sums.unknown != 0 || sums.stale {
			t.Errorf("the holders are %q, want %q; %d stray runs, unknown is %d, stale is %t", got, want, strays, sums.unknown, sums.stale)
		}
		return err
	}), nil)
}

// Covers R4494.
func TestOnlyErasedFleetsLeaveTheShares(t *testing.T) {
	l := limited(t, testConfig(t), 0)
	other := limited(t, l.cfg, 0)
	f := forgetter{log: other}
	round := func(want string) {
		t.Helper()
		wantErr(t, f.run(t.Context()), nil)
		wantHolders(t, l, want)
	}
	write(t, l, "abcd")
	eraseFleet(t, l, "b")
	eraseFleet(t, l, "c")
	write(t, l, "c") // a new fleet, in row 7
	wantErr(t, (&eraser{log: l}).run(t.Context()), nil)
	round("abcd") // b still has a row, which is empty
	dropRow(t, l, 2)
	round("abcd") // its drop explains a hole
	dropRow(t, l, 1)
	dropRow(t, l, 3)
	round("acd") // a has only left
	write(t, l, "d")
	for number := uint64(4); number <= 7; number++ {
		dropRow(t, l, number)
	}
	round("acd") // the new c has only left too
	if drops := state(t, l).Drops; drops.Fleets["a"].Batch != 1 || drops.Fleets["c"].Batch != 7 {
		t.Errorf("the fleets that have left lost their gaps: %+v", drops)
	}
	eraseFleet(t, l, "a")
	round("cd")
	write(t, l, "b")
	round("bcd")
	eraseFleet(t, l, "c")
	wantHolders(t, limited(t, l.cfg, 0), "bd") // a start does not wait for the background work
}

// Covers R4495.
func TestATrimLeavesNoErasedRowsAtTheStart(t *testing.T) {
	l := limited(t, testConfig(t), 0)
	f := forgetter{log: l}
	write(t, l, "aab")
	eraseFleet(t, l, "a")
	eraseFleet(t, l, "c")
	write(t, l, "add")
	wantErr(t, f.run(t.Context()), nil)
	if first := state(t, l).First; first != 1 {
		t.Errorf("a log that was never trimmed begins at %d", first)
	}
	dropRow(t, l, 7)
	wantErr(t, f.run(t.Context()), nil)
	if first := state(t, l).First; first != 3 {
		t.Errorf("the log begins at %d, want the row of b", first)
	}
	eraseFleet(t, l, "b")
	wantErr(t, f.run(t.Context()), nil)
	wantHolders(t, l, "ad")
	if first := state(t, l).First; first != 4 {
		t.Errorf("the log begins at %d, want the first marker", first)
	}
}
