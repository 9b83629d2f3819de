package historystore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// lastPart returns the end of a save that covers the batches up to a number.
func lastPart(number, asOf uint64, items ...history.Item) history.Part {
	mark := history.Item{ItemKey: history.ItemKey{Kind: history.ItemMark}, At: history.Cursor{Batch: number}, Data: []byte("mark")}
	return history.Part{Items: append(items, mark), First: true, Last: true, Number: number, From: asOf, AsOf: asOf}
}

func saveAll(t *testing.T, l *Log, items ...history.Item) error {
	last := state(t, l).Last
	return l.Save(t.Context(), lastPart(last, last, items...))
}

// withCheckpoint begins a checkpoint, as a journal does.
func withCheckpoint(t *testing.T, l *Log) *Log {
	wantErr(t, l.Clear(t.Context(), 0), nil)
	wantErr(t, saveAll(t, l), nil)
	return l
}

// newSummaries returns small items with random names, which need many pages for their size.
func newSummaries(n int) (items []history.Item) {
	for range n {
		key := history.ItemKey{Kind: history.ItemSummary, Fleet: "g", Name: rand.Text() + rand.Text()}
		items = append(items, history.Item{ItemKey: key, Data: make([]byte, 100)})
	}
	return items
}

func tryCommit(t *testing.T, l *Log, fleet string, size int) error {
	_, err := l.AppendEach(t.Context(), []history.NewBatch{batchOf(fleet, size)})
	return err
}

func wantRows(t *testing.T, l *Log, sessions string, turn history.Turn) {
	t.Helper()
	if held := export(t, l.cfg.Path); held != sessions || l.Turn() != turn {
		t.Fatalf("the file has %q and the turn is %d, want %q and %d", held, l.Turn(), sessions, turn)
	}
}

// heldLog returns a log whose next append must wait for a save.
func heldLog(t *testing.T, cfg Config) *Log {
	l := limited(t, cfg, 8000)
	write(t, l, "bb")
	withCheckpoint(t, l)
	write(t, l, "gggggggg")
	wantErr(t, tryCommit(t, l, "g", 992), history.ErrUnsaved)
	return l
}

// Covers R2600, R2601 and HISTORYSTORE-6. Blue's rows are saved, but it is not their turn.
func TestAFleetsTrimWaitsForASave(t *testing.T) {
	l := heldLog(t, testConfig(t))
	wantErr(t, l.retain(t.Context()), nil)
	wantErr(t, l.Failure(), nil)
	wantRows(t, l, "bbgggggggg", history.SaveNow)

	wantErr(t, l.Save(t.Context(), lastPart(3, 10)), nil)
	wantErr(t, l.retain(t.Context()), nil)
	wantRows(t, l, "bbggggggg", history.SaveNow)
	wantErr(t, saveAll(t, l), nil)
	write(t, l, "g")
	wantRows(t, l, "bbgggggg", history.SaveChanges)
}

// Covers R2600.
func TestATrimInOrderWaitsForASave(t *testing.T) {
	l := withCheckpoint(t, limited(t, testConfig(t), 4000))
	write(t, l, "gggg")
	wantRows(t, l, "gggg", history.SaveChanges)
	write(t, l, "g")
	wantRows(t, l, "ggggg", history.SaveNow)
}

// Covers R2600. The relay was killed, and has been down for longer than the history's age.
func TestAStartKeepsExpiredRowsUntilTheyAreSaved(t *testing.T) {
	cfg := testConfig(t)
	l := limited(t, cfg, 0)
	write(t, l, "b")
	write(t, withCheckpoint(t, l), "g")
	wantErr(t, l.Close(), nil)

	cfg.MaxAge = time.Hour
	cfg.Now = func() time.Time { return time.Now().Add(2 * time.Hour) }
	l = limited(t, cfg, 0)
	wantRows(t, l, "g", history.SaveNow)
	wantErr(t, saveAll(t, l), nil)
	wantErr(t, l.retain(t.Context()), nil)
	wantRows(t, l, "", history.SaveChanges)
}

// Covers R2600 and HISTORYSTORE-6.
func TestAnotherRelaysSaveReleasesATrim(t *testing.T) {
	l := heldLog(t, testConfig(t))
	other := limited(t, l.cfg, 8000)
	wantErr(t, tryCommit(t, other, "g", 992), history.ErrUnsaved)
	wantErr(t, saveAll(t, other), nil)
	wantErr(t, tryCommit(t, l, "g", 992), history.ErrUnsaved) // this makes it look
	write(t, l, "g")
	wantRows(t, l, "bbgggggg", history.SaveChanges)

	// This save began before the other one. Its mark would be below dropped rows.
	wantErr(t, l.Save(t.Context(), lastPart(4, 11)), history.ErrBehind)
}

// A summary that was encoded at batch 2 must not replace one that another relay has saved at 3.
func TestAPartIsBehindIfItsFirstItemIs(t *testing.T) {
	l := limited(t, testConfig(t), 8000)
	write(t, l, "ggg")
	withCheckpoint(t, l)
	write(t, l, "g")
	wantErr(t, l.Save(t.Context(), history.Part{From: 2, AsOf: 4}), history.ErrBehind)
	wantErr(t, l.Save(t.Context(), history.Part{From: 3, AsOf: 4}), nil)
}

// Covers R2603 and R2604.
func TestAFailedSaveReleasesTrimsUntilOneSucceeds(t *testing.T) {
	l := heldLog(t, testConfig(t))
	wantOvertaken := func(want bool) {
		t.Helper()
		l.readMark()
		if l.Overtaken() != want {
			t.Fatalf("overtaken: %t", !want)
		}
	}
	wantOvertaken(false)
	l.SaveFailed()
	write(t, l, strings.Repeat("g", 20))
	wantRows(t, l, "bbgggggg", history.SaveNow)
	wantOvertaken(true)

	wantErr(t, saveAll(t, l), nil)
	wantOvertaken(false)
	write(t, l, "gggggggg")
	wantRows(t, l, "bbgggggggg", history.SaveNow)
}

// Covers R2603.
func TestNothingWaitsLongForASaveThatNeverComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := heldLog(t, testConfig(t))
		time.Sleep(longestWait - time.Millisecond)
		wantErr(t, tryCommit(t, l, "g", 992), history.ErrUnsaved)
		time.Sleep(time.Millisecond)
		write(t, l, "g")
		wantRows(t, l, "bbgggggg", history.SaveNow)

		wantErr(t, saveAll(t, l), nil)
		write(t, l, "ggggggg")
		time.Sleep(longestHold - time.Millisecond)
		wantErr(t, l.retain(t.Context()), nil)
		wantRows(t, l, "bbggggggg", history.SaveNow)
		time.Sleep(time.Millisecond)
		wantErr(t, l.retain(t.Context()), nil)
		wantRows(t, l, "bbgggggg", history.SaveNow)
	})
}

// Covers R2603.
func TestErasureDoesNotWaitForAFailingSave(t *testing.T) {
	l := withCheckpoint(t, limited(t, testConfig(t), 0))
	secret := event("a", 100)
	wantErr(t, errors.Join(add(l, secret), add(l, marker("a"))), nil)
	e := eraser{log: l}
	wantErr(t, e.run(t.Context()), nil)
	if onDisk(t, l, secret) == 0 {
		t.Fatal("erased before the totals were saved")
	}
	l.SaveFailed()
	wantErr(t, e.run(t.Context()), nil)
	wantErased(t, l, secret)
}

func fullVolume(t *testing.T, prepare func(*Log)) *Log {
	var size atomic.Int64
	size.Store(volumeBytes)
	l := onSmallVolume(t, testConfig(t), &size)
	stopUpkeep(l)
	prepare(l)
	return l
}

// Covers R2600 and R2602. The relay saves only when an append asks for it.
func TestAFullVolumeKeepsRoomForASave(t *testing.T) {
	for _, fleets := range []int{1, 8} {
		l := fullVolume(t, func(l *Log) { withCheckpoint(t, l) })
		saves := 0
		for i := range 400 {
			fleet := fmt.Sprint(min(i, 399-i, fleets-1))
			err := tryCommit(t, l, fleet, 30_000)
			if errors.Is(err, history.ErrUnsaved) {
				saves++
				before := state(t, l).Drops.Latest
				wantErr(t, saveAll(t, l, newSummaries(200)...), nil)
				if after := state(t, l).Drops.Latest; after != before {
					t.Fatalf("the save has dropped the batches from %d to %d", before, after)
				}
				err = tryCommit(t, l, fleet, 30_000)
			}
			wantErr(t, err, nil)
			l.readMark()
			if l.Overtaken() {
				t.Fatalf("batch %d has overtaken the checkpoint", i)
			}
		}
		if saves < 2 || saves > 4 {
			t.Errorf("%d saves for three times what the volume holds", saves)
		}
	}
}

// Covers R2602. The file has no unused page at first, and gets summaries without end.
func TestSavesOnAFullVolumeMakeRoomButLeaveSomeForEvents(t *testing.T) {
	l := fullVolume(t, func(l *Log) {
		wantErr(t, l.Clear(t.Context(), 0), nil)
		for range 700 {
			commit(t, l, batchOf("g", 8000))
		}
	})
	var err error
	saved := 0
	for ; err == nil && saved < volumeBytes/100; saved += 96 {
		err = saveAll(t, l, newSummaries(96)...)
	}
	wantErr(t, err, errNoLogRoom)
	if saved < 5000 {
		t.Errorf("only %d summaries were saved", saved)
	}
	l.SaveFailed()
	for range 20 {
		commit(t, l, batchOf("g", 150_000))
	}
}
