package sqldb

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"modernc.org/sqlite"

	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

func (r *diskRig) walPath() string { return r.db.opt.Path + "-wal" }

// crash closes the database and leaves its WAL as it is.
func (r *diskRig) crash() {
	r.must(r.db.disk.keepWAL())
	r.must(errors.Join(r.db.readers[0].Close(), r.db.Writer.Close(), r.db.disk.close()))
}

// wantLoss checks that nothing is stored any more, and that neither a checkpoint nor the
// close changes the database. Then it checks the rows that must be left.
func (r *diskRig) wantLoss(dir string, intactRows int) {
	r.t.Helper()
	before, err := os.ReadFile(r.db.opt.Path)
	r.must(err)
	for range 2 { // SQLite's own sync reports the failure once
		r.db.Checkpoint()
	}
	for _, err := range []error{r.insert(), r.db.Repair(), r.db.TruncateWAL()} {
		if !errors.Is(err, ErrWritesLost) || Damaged(err) {
			r.t.Fatalf("got %v, want a loss", err)
		}
	}
	if len(r.losses) == 0 || !strings.Contains(r.losses[0].Error(), "may be lost") {
		r.t.Fatalf("OnLoss got %v", r.losses)
	}
	r.must(r.db.Close())
	if after, err := os.ReadFile(r.db.opt.Path); err != nil || !bytes.Equal(before, after) {
		r.t.Fatalf("the database has changed after the loss: %v", err)
	}
	r.committed, r.losses = r.committed[:intactRows], nil
	r.db = r.open(dir)
	r.must(r.db.Writer.CheckIntegrity(r.t.Context()))
	r.must(r.insert())
	r.must(r.db.Close())
	r.verify(dir)
}

// Covers R3970.
func TestLostFramesEndTheRepairAndNeverReachTheDatabase(t *testing.T) {
	if !sqlite.OFDLockingEnabled() {
		t.Skip("nothing is watched")
	}
	// Each gets the WAL, and the offsets between which the last commit is.
	for name, lose := range map[string]func(wal *os.File, from, to int64) error{
		"the whole commit": func(wal *os.File, from, to int64) error {
			_, err := wal.WriteAt(make([]byte, to-from), from)
			return err
		},
		"data between two headers": func(wal *os.File, _, to int64) error {
			_, err := wal.WriteAt(make([]byte, PageBytes), to-PageBytes)
			return err
		},
		"the end of the file": func(wal *os.File, _, to int64) error { return wal.Truncate(to - 1) },
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := &diskRig{t: t, noSync: true}, t.TempDir()
			r.db = r.open(dir)
			r.must(r.insert())
			from := Size(r.walPath())
			r.must(r.insert())
			r.must(lose(r.db.disk.wal, from, Size(r.walPath())))
			r.db.disk.suspect = true
			r.wantLoss(dir, 1)
		})
	}
}

// Covers R3970.
func TestEvictedCommitsAreALoss(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := &diskRig{Volume: v, t: t, noSync: true}
		r.db = r.open(v.Dir)
		r.must(r.insert())
		v.Evict(r.walPath())
		v.Failing(func() {
			r.must(r.insert())
			v.Evict(r.walPath())
		})
		r.wantLoss(v.Dir, 1)
	})
}

// Covers R3973 and R3974.
func TestEvictingAFailedCommitLosesNothing(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := &diskRig{Volume: v, t: t}
		r.db = r.open(v.Dir)
		r.must(r.insert())
		v.Failing(func() {
			for range 3 {
				r.failInsert()
				v.Evict(r.walPath())
				r.crash()
				r.db = r.open(v.Dir)
			}
			r.failInsert()
			v.Evict(r.walPath())
		})
		r.must(r.insert())
		r.verify(v.AfterPowerCut())
		if r.losses != nil {
			t.Error(r.losses)
		}
	})
}

// Covers R3973.
func TestAStartWithoutSyncsTestsTheDiskFirst(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := &diskRig{Volume: v, t: t, noSync: true}
		r.db = r.open(v.Dir)
		r.must(r.insert())
		v.Evict(r.walPath())
		r.crash()
		v.Failing(func() {
			r.db = r.open(v.Dir)
			for range 3 {
				if r.db.Begin() == nil {
					t.Fatal("a transaction has begun on a failing disk")
				}
				v.Evict(r.walPath())
			}
		})
		r.must(r.db.Begin())
		r.db.Writer.Rollback()
		if level, err := r.db.Writer.Int("PRAGMA synchronous"); level != 1 || r.losses != nil {
			t.Errorf("synchronous is %d, want NORMAL; errors: %v, %v", level, err, r.losses)
		}
	})
}

// Covers R3974.
func TestAStartNamesAnotherProgramThatKeepsLostFrames(t *testing.T) {
	if !sqlite.OFDLockingEnabled() {
		t.Skip("nothing is watched")
	}
	r := &diskRig{t: t}
	r.db = r.open(t.TempDir())
	defer r.db.Close()
	r.must(r.insert())
	r.must(r.db.disk.wal.Truncate(Size(r.walPath()) - 1))
	_, err := OpenDB(r.db.opt, func(*DB) error { return nil })
	if !errors.Is(err, ErrWritesLost) || !strings.Contains(err.Error(), "stop all programs") {
		t.Error(err)
	}
	if isCut, err := cutLostTail(r.db.opt); isCut || !errors.Is(err, ErrInUse) {
		t.Errorf("a WAL in use: cut %v, error %v", isCut, err)
	}
}

type failingReader struct{}

func (failingReader) ReadAt([]byte, int64) (int, error) { return 0, syscall.EIO }

// Covers R3973.
func TestAFailedReadIsNoLoss(t *testing.T) {
	for from, want := range map[io.ReaderAt]error{failingReader{}: syscall.EIO, strings.NewReader(""): ErrWritesLost} {
		_, err := repeatFrames(discardAt{}, from, walExtent{frames: 1, pageBytes: PageBytes})
		if !errors.Is(err, want) || errors.Is(err, ErrWritesLost) != (want == ErrWritesLost) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
