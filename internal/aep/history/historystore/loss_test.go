package historystore

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// wantBatches compares the log with a pattern: "e" is a batch of events, "!" a marker of a loss.
func wantBatches(t *testing.T, l *Log, want string) {
	t.Helper()
	slice, err := l.Read(t.Context(), 1, state(t, l).Last, 1<<20)
	wantErr(t, err, nil)
	got := ""
	for _, b := range slice.Batches {
		got += map[bool]string{false: "e", true: "!"}[b.IsLoss()]
	}
	if got != want {
		t.Fatalf("the log has %q, want %q", got, want)
	}
}

// Covers R3972.
func TestANoteOfALossBecomesOneMarkerAndOneBootID(t *testing.T) {
	cfg := testConfig(t)
	old := open(t, cfg)
	wantErr(t, add(old, event("s", 100)), nil)
	wantErr(t, errors.Join(writeNote(old.notePath()), old.Close()), nil)
	note, err := os.Stat(old.notePath())
	wantErr(t, err, nil)

	first := open(t, cfg)
	_, err = os.Stat(old.notePath())
	wantErr(t, err, fs.ErrNotExist)
	// As after a crash just before the note is removed.
	wantErr(t, errors.Join(writeNote(old.notePath()), os.Chtimes(old.notePath(), note.ModTime(), note.ModTime())), nil)
	second, third := open(t, cfg), open(t, cfg)
	wantErr(t, add(second, event("s", 100)), nil)
	wantBatches(t, third, "e!e")
	if first.boot == old.boot || second.boot != first.boot || third.boot != first.boot {
		t.Errorf("boot ids: %s, then %s, %s and %s", old.boot, first.boot, second.boot, third.boot)
	}
}

// Covers R3971.
func TestALossIsReportedOnlyOnceItIsNoted(t *testing.T) {
	cfg, reports := testConfig(t), 0
	cfg.OnLoss = func(error) { reports++ }
	l := open(t, cfg)
	if err := os.Symlink(filepath.Join("missing", "note"), l.notePath()); err != nil {
		t.Skip(err)
	}
	for _, want := range []int{0, 1, 1} {
		l.writing.Lock()
		l.noteLoss(sqldb.ErrWritesLost)
		l.writing.Unlock()
		if reports != want {
			t.Fatalf("%d reports, want %d", reports, want)
		}
		wantErr(t, os.RemoveAll(l.notePath()), nil)
	}
}

// Covers R3972 and R3973.
func TestADiskThatStillFailsAfterALossCausesNoOther(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		var losses []error
		cfg := Config{Path: filepath.Join(v.Dir, FileName), NoSync: true, UpkeepInterval: time.Hour}
		cfg.OnLoss = func(err error) { losses = append(losses, err) }
		l := open(t, cfg)
		wantErr(t, add(l, event("s", 100)), nil)
		v.Evict(cfg.Path + "-wal")
		v.Failing(func() {
			wantErr(t, add(l, event("s", 100<<10)), nil)
			v.Evict(cfg.Path + "-wal")
			wantErr(t, add(l, event("s", 100)), sqldb.ErrWritesLost)
			for range 3 {
				wantErr(t, l.Close(), nil)
				l = open(t, cfg)
				if add(l, event("s", 100<<10)) == nil || l.Failure() == nil {
					t.Fatal("an append succeeded, or the log reports no failure")
				}
				v.Evict(cfg.Path + "-wal")
			}
		})
		l.wakeUpkeep()
		poll.Until(t, "the recovery", func() bool { return l.Failure() == nil })
		wantErr(t, add(l, event("s", 100)), nil)
		wantBatches(t, l, "e!e")
		wantErr(t, l.asWriter(context.Background(), l.db.Repair), nil)
		if len(losses) != 1 {
			t.Errorf("want one loss: %v", losses)
		}
	})
}
