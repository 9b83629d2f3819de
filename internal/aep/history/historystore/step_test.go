package historystore

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// stepped returns a log whose clock stands still, so that no step runs out of time.
func stepped(t *testing.T, maxBytes int64) *Log {
	cfg, now := testConfig(t), time.Now()
	cfg.NoSync = true
	cfg.Now = func() time.Time { return now }
	return limited(t, cfg, maxBytes)
}

// sized returns n batches that count for some bytes each, and take little of a page.
func sized(n int, fleet string, bytes int) (batches []history.NewBatch) {
	for range n {
		group := history.Group{Data: []byte("packed"), UnpackedBytes: bytes}
		batches = append(batches, history.NewBatch{ID: fmt.Sprint(rand.Uint64()), Fleet: fleet, Parts: []history.Group{group}})
	}
	return batches
}

func allRows(t *testing.T, l *Log) (rows []oldRow) {
	t.Helper()
	wantErr(t, l.read(func(c *sqldb.Conn, _ *totals) (err error) {
		rows, err = selectRows(c, selectOldRows+"ORDER BY number", nil, func(oldRow) (bool, error) { return true, nil })
		return err
	}), nil)
	return rows
}

func wantRowCount(t *testing.T, l *Log, want int) {
	t.Helper()
	if got := len(allRows(t, l)); got != want {
		t.Fatalf("the log has %d rows, want %d", got, want)
	}
}

// Covers R4540.
func TestATrimMakesRoomForLaterCommits(t *testing.T) {
	for _, fleets := range []string{"gg", "bg"} {
		l := stepped(t, 640*1000)
		commit(t, l, sized(320, fleets[:1], 1000)...)
		commit(t, l, sized(320, fleets[1:], 1000)...)
		wantRowCount(t, l, 640)
		for want := 631; want <= 640; want++ {
			commit(t, l, sized(1, "g", 1000)...)
			wantErr(t, l.retain(t.Context()), nil)
			wantRowCount(t, l, want)
		}
	}
}

// Covers R4540. Each case exceeds the limit by one row.
func TestAStepIsBounded(t *testing.T) {
	f := func(name string, l *Log, batches []history.NewBatch, wantDropped int) {
		t.Run(name, func(t *testing.T) {
			l.cfg.MaxBytes = int64((len(batches) - 1) * batches[0].Parts[0].UnpackedBytes)
			commit(t, l, batches[1:]...)
			commit(t, l, batches[0])
			wantRowCount(t, l, len(batches)-wantDropped)
		})
	}
	f("by bytes", stepped(t, 0), sized(1000, "g", stepBytes/4), 4)
	f("by rows", stepped(t, 0), sized(stepShare*(stepRows+10), "g", 10), stepRows)
	f("by a tiny limit", stepped(t, 0), sized(10, "g", 10), 1)

	large := sized(200, "g", 10_000)
	for i := range large {
		large[i].Parts[0].Data = make([]byte, sqldb.PageBytes)
	}
	f("by large rows", stepped(t, 0), large, 1)

	slow := stepped(t, 0)
	var readings time.Duration
	slow.cfg.Now = func() time.Time {
		readings++
		return time.Unix(0, 0).Add(readings * stepTime)
	}
	f("by a slow disk", slow, sized(1000, "g", 10), 1)

	var size atomic.Int64
	size.Store(volumeBytes)
	small := onSmallVolume(t, testConfig(t), &size)
	stopUpkeep(small)
	f("by a small volume", small, sized(200, "g", 10), 1)
}

// Covers R4540 and R2600.
func TestOptionalRowsAskForNoSave(t *testing.T) {
	l := stepped(t, 640*1000)
	commit(t, l, sized(3, "g", 1000)...)
	withCheckpoint(t, l)
	commit(t, l, sized(537, "g", 1000)...)
	commit(t, l, sized(101, "b", 1000)...)
	wantRowCount(t, l, 638)
	if l.Turn() != history.SaveChanges {
		t.Error("the trim has asked for a save")
	}
}

// Covers R1811 and R4540: whatever a commit drops, a trim of one row at a time would drop too.
func TestAStepTakesFromTheLargestFleet(t *testing.T) {
	const maxBytes = 600_000
	f := func(name string, fleet func(*rand.Rand) int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			seed := rand.Uint64()
			t.Logf("seed %d", seed)
			rnd, l := rand.New(rand.NewPCG(seed, 0)), stepped(t, maxBytes)
			var want []oldRow
			sizes, total, last := map[string]int64{}, int64(0), uint64(0)
			for range 150 {
				var batches []history.NewBatch
				for range 1 + rnd.IntN(30) {
					name, bytes := fmt.Sprint(fleet(rnd)), 1+rnd.Int64N(2000)
					batches = append(batches, sized(1, name, int(bytes))...)
					last++
					want = append(want, oldRow{number: last, id: " f" + name, size: size{bytes: bytes}})
					sizes["f"+name] += bytes
					total += bytes
				}
				commit(t, l, batches...)
				got := allRows(t, l)
				if total <= maxBytes && len(got) < len(want) {
					t.Fatalf("trimmed at %d bytes", total)
				}
				for len(want) > len(got) {
					largest := slices.MinFunc(slices.Collect(maps.Keys(sizes)), func(a, b string) int {
						return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b))
					})
					i := slices.IndexFunc(want, func(r oldRow) bool { return r.holderName() == largest })
					sizes[largest] -= want[i].size.bytes
					total -= want[i].size.bytes
					want = slices.Delete(want, i, i+1)
					if total < maxBytes-maxBytes/stepShare {
						t.Fatalf("trimmed to %d bytes", total)
					}
				}
				if !slices.EqualFunc(got, want, func(a, b oldRow) bool { return a.number == b.number }) {
					t.Fatalf("other rows went after batch %d", last)
				}
			}
			if state(t, l).Drops.Latest == 0 {
				t.Error("nothing was trimmed")
			}
		})
	}
	f("equal", func(r *rand.Rand) int { return r.IntN(40) })
	f("noisy", func(r *rand.Rand) int { return r.IntN(2) * r.IntN(40) })
	f("many", func(r *rand.Rand) int { return r.IntN(300) })
}

// Covers R1811.
func TestALoweredLimitTrimsFleetsToOneSize(t *testing.T) {
	l := stepped(t, 0)
	for range 20 {
		commit(t, l, slices.Concat(sized(30, "b", 10_000), sized(1, "q", 10_000), sized(20, "g", 10_000))...)
	}
	commit(t, l, sized(1, "q", 10_000)...)
	l.cfg.MaxBytes = 101 * 10_000
	wantErr(t, l.retain(t.Context()), nil)
	counts := map[string]int{}
	for _, r := range allRows(t, l) {
		counts[r.holderName()]++
	}
	if !maps.Equal(counts, map[string]int{"fb": 40, "fg": 40, "fq": 21}) {
		t.Errorf("the fleets have %v rows", counts)
	}
}
