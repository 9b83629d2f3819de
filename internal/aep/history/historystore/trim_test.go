package historystore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// batchOf has one event, whose session is named like its fleet.
func batchOf(fleet string, size int) history.NewBatch {
	e := event(fleet, size)
	e.Fleet = fleet
	return history.NewBatch{ID: rand.Text(), Fleet: fleet, Parts: []history.Group{history.Pack([]history.Record{e})}}
}

func commit(t *testing.T, l *Log, batches ...history.NewBatch) {
	t.Helper()
	_, err := l.AppendEach(t.Context(), batches)
	wantErr(t, err, nil)
}

// write commits a batch of 1,000 bytes for each letter, which names its fleet.
func write(t *testing.T, l *Log, fleets string) {
	t.Helper()
	for _, fleet := range fleets {
		commit(t, l, batchOf(string(fleet), 1000-8))
	}
}

// limited returns a log without background work.
func limited(t *testing.T, cfg Config, maxBytes int64) *Log {
	cfg.MaxBytes = maxBytes
	l := open(t, cfg)
	stopUpkeep(l)
	return l
}

func wantFile(t *testing.T, l *Log, sessions string) {
	t.Helper()
	if held := export(t, l.cfg.Path); held != sessions {
		t.Fatalf("the file has %q, want %q", held, sessions)
	}
}

// Covers R1811, R1816 and R1817.
func TestTheFleetThatHoldsMostIsTrimmed(t *testing.T) {
	var squeezed string
	cfg := testConfig(t)
	cfg.Squeezed = func(fleet string) { squeezed += fleet }
	l := limited(t, cfg, 6000)
	write(t, l, "gggggggg")
	wantFile(t, l, "gggggg")
	write(t, l, "bbgggg")
	wantFile(t, l, "bbgggg")
	write(t, l, "gg")
	wantFile(t, l, "bbgggg")
	if squeezed != "gggggggg" {
		t.Errorf("squeezed %q", squeezed)
	}

	if err := l.db.Writer.Exec("UPDATE totals SET trimmed = trimmed + 1"); err == nil {
		t.Error("1.0.0 could still trim the file")
	}

	wantErr(t, l.Close(), nil)
	l = limited(t, cfg, 6000)
	write(t, l, "rr")
	wantFile(t, l, "bbggrr")
	commit(t, l, batchOf("g", 20_000)) // nobody else pays while it is spared
	wantErr(t, l.retain(t.Context()), nil)
	wantFile(t, l, "bbrrg")
	write(t, l, "b")
	wantFile(t, l, "bbrrb")

	backup, restored := filepath.Join(t.TempDir(), "backup"), testConfig(t)
	wantErr(t, Backup(t.Context(), cfg.Path, backup), nil)
	_, err := Restore(t.Context(), backup, restored.Path)
	wantErr(t, err, nil)
	copied := limited(t, restored, 6000)
	write(t, copied, "ggg")
	wantFile(t, copied, "brrb(restored 21)gg")

	script(t, l, "DELETE FROM batches WHERE number = 10")
	_, err = Restore(t.Context(), cfg.Path, testConfig(t).Path)
	wantErr(t, err, ErrUnreadable)
}

// Covers R1811: two relays take turns, with fleets that are rare or frequent.
func TestSharesMatchTheRows(t *testing.T) {
	const maxBytes, fleets = 200_000, 5
	seed := mathrand.Uint64()
	t.Logf("seed %d", seed)
	rnd, cfg := mathrand.New(mathrand.NewPCG(seed, 0)), testConfig(t)
	logs := []*Log{limited(t, cfg, maxBytes), limited(t, cfg, maxBytes)}
	written := map[string][]uint64{}
	for last := uint64(0); last < 8*runRows; {
		var batches []history.NewBatch
		for i := range fleets {
			if fleet := fmt.Sprint(i); rnd.IntN(1<<(2*i)) == 0 {
				last++
				written[fleet] = append(written[fleet], last)
				batches = append(batches, batchOf(fleet, rnd.IntN(1000)))
			}
		}
		commit(t, logs[rnd.IntN(2)], batches...)
	}
	wantErr(t, logs[0].read(func(c *sqldb.Conn, kept *totals) error {
		counted := *kept
		counted.holders, counted.stale = slices.Clone(kept.holders), true
		if err := counted.recount(c); err != nil || !slices.Equal(counted.holders, kept.holders) || kept.bytes > maxBytes {
			t.Errorf("the shares are %+v, the rows %+v (%v)", kept, counted, err)
		}
		for fleet, numbers := range written {
			h := kept.holder(fleetPrefix + fleet)
			rows, err := selectRows(c, selectOldRows+"WHERE "+holderColumn+" = ?", []any{h.name}, func(oldRow) (bool, error) { return true, nil })
			want := slices.DeleteFunc(numbers, func(n uint64) bool { return n <= h.dropped.Batch })
			if err != nil || !slices.EqualFunc(rows, want, func(r oldRow, n uint64) bool { return r.number == n }) {
				t.Errorf("fleet %s has %d rows, want the %d after %d (%v)", fleet, len(rows), len(want), h.dropped.Batch, err)
			}
			if h.dropped.Batch > 0 && h.size.bytes < (maxBytes-maxBytes/stepShare)/fleets {
				t.Errorf("fleet %s was trimmed to %d bytes", fleet, h.size.bytes)
			}
		}
		runs, err := c.Int("SELECT count(*) FROM runs WHERE holder = 'f0'")
		if runs > 3 {
			t.Errorf("%d runs are left of the busiest fleet", runs)
		}
		return err
	}), nil)
}

// Covers R1812. Green holds less text than blue, but more of the disk.
func TestFullVolumeTrimsTheFleetThatFillsIt(t *testing.T) {
	var size atomic.Int64
	size.Store(volumeBytes)
	l := onSmallVolume(t, testConfig(t), &size)
	zeros := history.Pack([]history.Record{{Fleet: "b", Session: "b", Text: make([]byte, 2*volumeBytes)}})
	commit(t, l, history.NewBatch{ID: "zeros", Fleet: "b", Parts: []history.Group{zeros}})
	for range 60 {
		commit(t, l, batchOf("g", 100_000), batchOf("r", 100))
	}
	if drops := state(t, l).Drops; !slices.Equal(slices.Collect(maps.Keys(drops.Fleets)), []string{"g"}) {
		t.Fatalf("dropped %+v", drops)
	}
}

// Covers R1812.
func TestFullVolumeRefusesARequestBeyondItsShare(t *testing.T) {
	var size atomic.Int64
	size.Store(volumeBytes)
	l := onSmallVolume(t, testConfig(t), &size)
	for i := range 60 {
		commit(t, l, batchOf(fmt.Sprint(i%10), 100_000))
	}
	before := export(t, l.cfg.Path)
	_, err := l.AppendEach(t.Context(), []history.NewBatch{batchOf("g", 900_000)})
	wantErr(t, err, history.ErrRejected)
	if after := export(t, l.cfg.Path); after != before {
		t.Errorf("%s became %s", before, after)
	}
}

// Covers R1814.
func TestAMarkerStaysUntilItsSessionIsErased(t *testing.T) {
	l := limited(t, testConfig(t), 6000)
	write(t, l, "br")
	deletion := history.Record{Kind: history.KindDelete, Fleet: "b", Session: "b"}
	wantErr(t, add(l, slices.Repeat([]history.Record{deletion}, 500)...), nil)
	write(t, l, "ggg")
	if drops := state(t, l).Drops; drops.Markers != 0 {
		t.Fatalf("dropped %+v", drops)
	}
	e := eraser{log: l}
	wantErr(t, errors.Join(e.run(t.Context()), e.run(t.Context())), nil)
	write(t, l, "gg")
	if drops := state(t, l).Drops; drops.Markers != 3 {
		t.Errorf("dropped %+v", drops)
	}
	wantFile(t, l, "rggg")
}
