package history_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// slowReads takes a millisecond for each read of batches, and counts them.
type slowReads struct {
	history.Log
	reads atomic.Int64
}

func (l *slowReads) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	if from <= to {
		l.reads.Add(1)
		time.Sleep(time.Millisecond)
	}
	return l.Log.Read(ctx, from, to, maxBytes)
}

// Covers R1609.
func TestGatherOverlapsItsReads(t *testing.T) {
	t.Run("cluster", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log := &slowReads{Log: historytest.NewMemory()}
			n := start(t, log)
			var newestFirst []string
			for i := range 500 {
				r := history.Record{Session: "busy", Text: fmt.Append(nil, i)}
				if i%5 == 0 {
					r.Session = "quiet"
					newestFirst = slices.Insert(newestFirst, 0, string(r.Text))
				}
				n.call(func(done func(error)) error { return n.Submit([]history.Record{r}, done) }).is(nil)
			}
			f := func(count int, mostReads int64, mostRoundTrips time.Duration) {
				t.Helper()
				var got []string
				want := &history.Want{
					Session: "quiet",
					Ranges:  func(upTo uint64) (low, high uint64) { return 1, upTo },
					Take: func(r *history.Record) bool {
						got = append(got, string(r.Text))
						return len(got) < count
					},
				}
				log.reads.Store(0)
				began := time.Now()
				if err := n.Gather(t.Context(), n.Stats().Applied, []*history.Want{want}, func() {}); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(got, newestFirst[:count]) {
					t.Errorf("gathered %v, want %v", got, newestFirst[:count])
				}
				reads, roundTrips := log.reads.Load(), time.Since(began)/time.Millisecond
				if reads > mostReads || roundTrips > mostRoundTrips {
					t.Errorf("%d events took %d reads in %d round trips, want at most %d in %d", count, reads, roundTrips, mostReads, mostRoundTrips)
				}
			}
			f(1, 1, 1)
			f(4, 7, 3)
			f(100, 100, 10)
		})
	})
}

// coldDisk is a history.DiskLog that notes what it is told.
type coldDisk struct {
	slowReads
	cold  bool
	share float64
}

func (l *coldDisk) ExpectReads(share float64) { l.share = share }
func (l *coldDisk) IsCold() bool              { return l.cold }

// Covers R4490 and R4491.
func TestGatherFromAColdDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &coldDisk{slowReads: slowReads{Log: historytest.NewMemory()}}
		n := &node{t: t, Journal: history.New(history.Config{Log: log})}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		defer n.Close(t.Context())
		for i := range 200 {
			r := history.Record{Fleet: []string{"a", "b"}[i%2], Session: "s", Text: []byte("0123456789")}
			n.call(func(done func(error)) error { return n.Submit([]history.Record{r}, done) }).is(nil)
		}
		for need, want := range map[history.Need]float64{{Events: 50, Bytes: 9999}: 0.25, {Events: 999, Bytes: 200}: 0.1, {Events: 999, Bytes: 9999}: 0.5} {
			n.ExpectGather(map[string]history.Need{"a": need})
			if log.share != want {
				t.Errorf("%+v is a share of %v, want %v", need, log.share, want)
			}
		}
		gather := func() (taken []uint64, readsAtOnce int64) {
			want := &history.Want{Fleet: "a", Session: "s", Ranges: func(upTo uint64) (low, high uint64) { return 1, upTo }}
			want.Take = func(r *history.Record) bool {
				taken = append(taken, r.After.Batch)
				return true
			}
			log.reads.Store(0)
			began := time.Now()
			if err := n.Gather(t.Context(), n.Stats().Applied, []*history.Want{want}, func() {}); err != nil {
				t.Fatal(err)
			}
			return taken, log.reads.Load() / int64(time.Since(began)/time.Millisecond)
		}
		warm, _ := gather()
		log.cold = true
		if cold, atOnce := gather(); len(cold) != 100 || !slices.Equal(cold, warm) || atOnce < 3 {
			t.Errorf("gathered %v with %d reads at a time, want %v with at least 3", cold, atOnce, warm)
		}
	})
}
