package derived_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

func (r *rig) tryErase(fleet string) error {
	_, err := r.node.Erase(fleet)
	return err
}

func (r *rig) erase() {
	r.t.Helper()
	if err := r.tryErase("blue"); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) wantErased() {
	r.t.Helper()
	if r.hub.Find("blue") != nil || r.hub.ErasedAt("blue").IsZero() {
		r.t.Fatal("the hub has the fleet, or does not know of its erasure")
	}
}

// sessionsRead lists the sessions of the events that a reader gets, and its gaps.
type sessionsRead []string

func (s *sessionsRead) Gap(why history.Gap, _ history.Cursor) { *s = append(*s, string(why)) }

func (s *sessionsRead) Event(r *history.Record) bool {
	*s = append(*s, r.Session)
	return true
}

// wantStored checks what a reader and an export find.
func (r *rig) wantStored(log history.Source, want ...string) {
	r.t.Helper()
	var read, exported sessionsRead
	_, readErr := r.journal.NewReader(history.Oldest, nil).Read(r.t.Context(), &read)
	export := func(record *history.Record) error {
		exported.Event(record)
		return nil
	}
	_, err := history.Export(r.t.Context(), log, history.Selection{}, export, func(why history.Gap, _ uint64) { exported.Gap(why, history.Cursor{}) })
	if err := errors.Join(readErr, err); err != nil || !slices.Equal(read, want) || !slices.Equal(exported, want) {
		r.t.Errorf("read %v and exported %v, want %v; error %v", read, exported, want, err)
	}
}

// Covers R3540, R3541, R3542 and R3544.
func TestAnErasedFleetLeavesTheFile(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(aeptest.OfSession("secret", usageEvent(1, 100, "1")), questionOf("secret", 10))
		r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "secret2"})
		r.submit(history.Record{Fleet: "red", Session: "kept", Text: []byte(startOf("kept"))})
		r.restart(t)
		var told []hub.Erasure
		r.hub.OnErase(func(e hub.Erasure) { told = append(told, e) })
		r.erase()
		if len(told) != 1 || !told[0].Fleet.Erased() {
			t.Errorf("the hook got %v", told)
		}
		r.restart(t)
		r.wantErased()
		r.store(startOf("new"))
		r.wantStored(r.file, "kept", "new")
		r.wantTokens(0)
		time.Sleep(time.Minute)
		r.stop(t)
		if data, err := os.ReadFile(r.cfg.Path); err != nil || bytes.Contains(data, []byte("secret")) {
			t.Errorf("the file still has the fleet's names; error %v", err)
		}
		if err := r.tryErase("default"); !errors.Is(err, store.ErrDefaultFleet) {
			t.Errorf("erasing the default fleet: %v", err)
		}
	})
}

// Covers R3544.
func TestAnErasureBetweenTwoPartsOfASave(t *testing.T) {
	for _, reused := range []bool{false, true} {
		withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
			r.store(append(questionsOf("old", 200, 1), usageEvent(1, 100, "1"))...)
			r.file.afterPart.Store(new(func() {
				r.erase()
				if reused {
					r.store(usageEvent(1, 7, "1"))
				}
			}))
			time.Sleep(11 * time.Minute)
			r.restart(t)
			if !reused {
				r.wantErased()
				return
			}
			r.wantListed("s:1")
			r.wantTokens(7)
		})
	}
}

// Covers R3542 and R3543.
func TestTrimmingAnErasedFleetIsNoLoss(t *testing.T) {
	withFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *rig) {
		start := r.journal.Head()
		r.store(usageEvent(1, 100, "1"))
		r.erase()
		time.Sleep(12 * time.Minute)
		r.restart(t)
		r.wantErased()
		r.store(startOf("new"))
		var read sessionsRead
		if _, err := r.journal.NewReader(start, nil).Read(t.Context(), &read); err != nil || !slices.Equal(read, []string{"new"}) {
			t.Errorf("read %v; error %v", read, err)
		}
	})
}

// slowSource rests after each read, for longer than the test's events are kept.
type slowSource struct{ history.Source }

func (s slowSource) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	defer time.Sleep(12 * time.Minute)
	return s.Source.Read(ctx, from, to, maxBytes)
}

// Covers R3542.
func TestTrimmingAnErasedFleetDuringAnExportIsNoGap(t *testing.T) {
	withFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *rig) {
		r.store(usageEvent(1, 100, "1"))
		r.erase()
		event := func(*history.Record) error { return errors.New("an erased event was exported") }
		gap := func(why history.Gap, batch uint64) { t.Errorf("a gap at batch %d: %v", batch, why) }
		if _, err := history.Export(t.Context(), slowSource{r.file}, history.Selection{}, event, gap); err != nil {
			t.Error(err)
		}
	})
}

// Covers R3544.
func TestABackupKeepsAnUnfinishedErasure(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *rig) {
		r.store(usageEvent(1, 100, "1"))
		if err := r.journal.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		// No journal reads this marker, so the checkpoint keeps the fleet.
		marker := history.Pack([]history.Record{{Kind: history.KindErase, Fleet: "blue"}})
		_, appendErr := r.file.Append(t.Context(), "marker", []history.Group{marker})
		backup := filepath.Join(t.TempDir(), "backup.db")
		backupErr := historystore.Backup(t.Context(), r.cfg.Path, backup)
		r.stop(t)
		_, err := historystore.Restore(t.Context(), backup, r.cfg.Path)
		if err := errors.Join(appendErr, backupErr, err); err != nil {
			t.Fatal(err)
		}
		r.start(t)
		r.wantErased()
		r.wantListed()
		r.wantTokens(0)
	})
}

// bucketLog is a cluster's log that has lost its checkpoint, so that only the bucket outlasts a trim.
type bucketLog struct {
	*historytest.Memory
	bucket history.Bucket
}

func (l bucketLog) Bucket() history.Bucket                     { return l.bucket }
func (bucketLog) Load(context.Context) ([]history.Item, error) { return nil, history.ErrNoCheckpoint }
func (bucketLog) Turn() history.Turn                           { return history.SaveNothing }
func (bucketLog) Overtaken() bool                              { return false }
func (bucketLog) Save(context.Context, history.Part) error     { return errors.ErrUnsupported }

// memoryCluster starts with one node, and 100 tokens of the fleet blue in its bucket.
type memoryCluster struct {
	t      *testing.T
	log    *historytest.Memory
	bucket *historytest.MemoryBucket
}

func withCluster(t *testing.T, test func(c memoryCluster, first *rig)) {
	synctest.Test(t, func(t *testing.T) {
		c := memoryCluster{t, historytest.NewMemory(), historytest.NewMemoryBucket()}
		first := c.join(c.log)
		first.store(usageEvent(1, 100, "1"))
		time.Sleep(time.Minute)
		test(c, first)
	})
}

func (c memoryCluster) join(log *historytest.Memory) *rig {
	r := &rig{t: c.t, hub: newHub(), journal: history.New(history.Config{Log: bucketLog{log, c.bucket.Open()}})}
	r.node = store.New(r.hub, "boot", store.Hooks{OnBoot: func(string) {}})
	r.node.Attach(nil)
	if err := r.journal.Start(c.t.Context(), r.node.UseJournal(r.journal)); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = r.journal.Close(c.t.Context()) })
	return r
}

func (c memoryCluster) wantOnlyTheErasure() {
	c.t.Helper()
	items, _, err := c.bucket.Open().Read(c.t.Context())
	items = slices.DeleteFunc(items, func(it history.Item) bool { return it.Fleet != "blue" })
	if err != nil || len(items) != 1 || items[0].Kind != history.ItemErasure {
		c.t.Errorf("the bucket has %v; error %v", items, err)
	}
}

// Covers R3540, R3542, R3543 and R3545.
func TestAnErasureOutlastsItsMarkerAndItsLog(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		second := c.join(c.log)
		first.erase()
		c.wantOnlyTheErasure()
		c.join(c.log).wantErased()
		first.store(aeptest.OfSession("new", usageEvent(1, 7, "1")))
		time.Sleep(time.Minute)
		second.wantStored(c.log, "new")
		if resets := second.journal.Stats().Resets; resets != 0 {
			c.t.Errorf("%d resets", resets)
		}
		c.log.Trim()
		c.join(c.log).wantTokens(7)

		c.log.Replace() // its first batch has a lower number than the marker had
		time.Sleep(time.Minute)
		first.store(usageEvent(1, 2, "1"))
		first.wantTokens(9)
		first.erase()
		time.Sleep(time.Minute)
		second.wantErased()
		c.wantOnlyTheErasure()
	})
}

// Covers R3545.
func TestARestoredBucketBringsNoErasedTotalsBack(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		restore := c.bucket.BackUp()
		first.erase()
		restore()
		c.join(c.log).wantErased()
		time.Sleep(time.Minute)
		first.wantErased()
		c.wantOnlyTheErasure()
	})
}

// Covers R3545 and R3546.
func TestANodeThatMissedTheMarkerGivesUpItsLargerTotals(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		away := c.join(historytest.NewMemory())
		away.wantTokens(100)
		first.erase()
		first.store(usageEvent(1, 7, "1"))
		time.Sleep(3 * time.Minute)
		away.wantTokens(7)
		first.wantTokens(7)
	})
}

// Covers R3540.
func TestAnErasureIsNotConfirmedUntilTheBucketHasIt(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		c.bucket.Fail(os.ErrDeadlineExceeded)
		if err := first.tryErase("blue"); !errors.Is(err, os.ErrDeadlineExceeded) {
			c.t.Errorf("error %v", err)
		}
		c.bucket.Fail(nil)
		time.Sleep(time.Minute)
		c.wantOnlyTheErasure()
	})
}
