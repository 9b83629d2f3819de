package sqldb

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// diskRig is a database that remembers which rows it has committed.
type diskRig struct {
	*thinvolume.Volume
	t         testing.TB
	noSync    bool
	losses    []error // from OnLoss
	db        *DB
	log       bytes.Buffer
	last      int
	committed []int
}

func (r *diskRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *diskRig) open(dir string) *DB {
	o := Options{Path: filepath.Join(dir, "test.db"), Busy: time.Second, ErrClosed: io.ErrClosedPipe}
	o.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
	o.OnLoss = func(err error) { r.losses = append(r.losses, err) }
	if r.noSync {
		o.Synchronous = "NORMAL"
	}
	d, err := OpenDB(o, func(d *DB) error {
		return d.Writer.Script("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, data)")
	})
	r.must(err)
	return d
}

func rowData(id int) []byte { return bytes.Repeat([]byte{byte(id)}, 300<<10) }

func (r *diskRig) insert() error {
	r.last++
	_, err := r.db.Transaction(func(c *Conn) error { return c.Exec("INSERT INTO t VALUES (?, ?)", r.last, rowData(r.last)) })
	if err == nil {
		r.committed = append(r.committed, r.last)
	}
	return err
}

func (r *diskRig) failInsert() {
	if r.insert() == nil {
		r.t.Fatal("a commit succeeded on a failing disk")
	}
}

// checkpointInPart copies pages to the database, which SQLite does not sync yet.
func (r *diskRig) checkpointInPart(around func(func())) {
	r.must(r.db.Snapshot(func(c *Conn) error {
		_, err := c.Int("SELECT count(*) FROM t")
		r.must(r.insert())
		around(func() {
			if pages, moved := r.db.checkpoint(); moved == 0 || moved == pages {
				r.t.Fatalf("the checkpoint moved %d of %d pages", moved, pages)
			}
			c.Rollback()
		})
		return err
	}))
}

// failCheckpoint fails the sync that was to cover a partial checkpoint too.
func (r *diskRig) failCheckpoint() {
	r.checkpointInPart(func(checkpoint func()) {
		r.Failing(func() {
			checkpoint()
			r.db.Checkpoint()
		})
	})
}

func (r *diskRig) verify(dir string) {
	d := r.open(dir)
	defer d.Close()
	for _, id := range r.committed {
		if n, err := d.Writer.Int("SELECT count(*) FROM t WHERE id = ? AND data = ?", id, rowData(id)); n != 1 {
			r.t.Fatalf("row %d of %v is lost: %v", id, r.committed, err)
		}
	}
}

// Covers R3000, R3001 and R3002.
func TestCommitsSurviveAFailedWriteAndAPowerCut(t *testing.T) {
	for name, fault := range map[string]func(*diskRig){
		"commit": func(r *diskRig) { r.Failing(r.failInsert) },
		"commit of another writer": func(r *diskRig) {
			other := r.open(r.Dir)
			r.Failing(r.failInsert)
			r.db = other
			_ = r.insert() // its own descriptor reports the old failure once
		},
		"commit, then a crash": func(r *diskRig) {
			r.Failing(func() {
				r.failInsert()
				r.db.needsRepair()
				r.must(r.db.readers[0].Close())
				r.must(r.db.Writer.Close()) // its checkpoint fails, so the WAL stays
			})
			r.db = r.open(r.Dir)
		},
		"checkpoint": func(r *diskRig) {
			r.Failing(func() { r.db.Checkpoint() })
			r.db.Checkpoint()
		},
		"partial checkpoint": func(r *diskRig) {
			r.failCheckpoint()
			r.db.Checkpoint()
		},
		"checkpoint, then a truncation": func(r *diskRig) {
			r.failCheckpoint()
			r.must(r.db.TruncateWAL())
		},
		"checkpoint, then a restart": func(r *diskRig) {
			r.failCheckpoint()
			r.must(r.db.Close())
			r.db = r.open(r.Dir)
		},
		"repair, then a restart": func(r *diskRig) {
			r.failCheckpoint()
			r.Failing(func() {
				r.failInsert()
				r.must(r.db.Close())
			})
			r.db = r.open(r.Dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			thinvolume.Run(t, func(v *thinvolume.Volume) {
				r := &diskRig{Volume: v, t: t}
				r.db = r.open(v.Dir)
				for range 8 {
					r.must(r.insert())
				}
				fault(r)
				r.must(r.insert())
				r.must(r.insert())
				r.verify(v.AfterPowerCut())
				r.must(r.db.TruncateWAL())
				r.verify(v.AfterPowerCut())
				if strings.Count(r.log.String(), "level=ERROR") != 1 {
					t.Errorf("want one error in the log:\n%s", &r.log)
				}
			})
		})
	}
}

// Covers R3002.
func TestOpeningADatabaseInUseKeepsItsRowsAndLogsNothing(t *testing.T) {
	r, dir := &diskRig{t: t}, t.TempDir()
	r.db = r.open(dir)
	r.must(r.insert())
	r.checkpointInPart(func(checkpoint func()) { checkpoint() })
	r.verify(dir)
	r.must(r.insert())
	r.must(r.db.Close())
	r.verify(dir)
	if r.log.Len() != 0 {
		t.Error(&r.log)
	}
}

// Covers R3002. SQLite keeps the WAL beside the link's target.
func TestAnOldWALBesideALinkIsNotRepeated(t *testing.T) {
	r, dir, linkDir := &diskRig{t: t}, t.TempDir(), t.TempDir()
	path, link := filepath.Join(dir, "test.db"), filepath.Join(linkDir, "test.db")
	if err := os.Symlink(path, link); err != nil {
		t.Skip(err)
	}
	r.db = r.open(dir)
	defer r.db.Close()
	r.must(r.insert())
	r.must(r.insert())
	old, err := os.ReadFile(path + "-wal")
	r.must(err)
	r.must(os.WriteFile(link+"-wal", old, 0o600))
	r.must(r.db.TruncateWAL())
	r.must(r.insert())
	r.db.checkpoint()
	r.verify(linkDir)
}

type discardAt struct{}

func (discardAt) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

func FuzzRepeatFrames(f *testing.F) {
	r := &diskRig{t: f}
	r.db = r.open(f.TempDir())
	wal, err := os.ReadFile(r.db.opt.Path + "-wal")
	r.must(errors.Join(err, r.db.Close()))
	f.Add(wal, uint8(2))
	f.Fuzz(func(t *testing.T, wal []byte, frames uint8) {
		latest, err := repeatFrames(discardAt{}, bytes.NewReader(wal), walExtent{frames: int64(frames), pageBytes: PageBytes})
		if err != nil && !errors.Is(err, ErrWritesLost) {
			t.Fatal(err)
		}
		for at, frame := range latest {
			if at < 0 || frame >= int64(frames) {
				t.Fatalf("frame %d of %d is for offset %d", frame, frames, at)
			}
		}
	})
}
