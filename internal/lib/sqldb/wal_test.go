package sqldb

import (
	"math"
	"testing"

	"modernc.org/sqlite"

	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// insertSmall commits a row of one page through DB.Begin.
func (r *diskRig) insertSmall() error {
	if err := r.db.Begin(); err != nil {
		return err
	}
	defer r.db.Writer.Rollback()
	return r.db.Writer.Script("INSERT INTO t (data) VALUES ('small'); COMMIT")
}

func (r *diskRig) wantSmallRows(dir string, want int64) {
	r.t.Helper()
	d := r.open(dir)
	defer d.Close()
	if n, err := d.Writer.Int("SELECT count(*) FROM t"); n != want {
		r.t.Fatalf("%d of %d rows are left: %v", n, want, err)
	}
}

func TestFewSyncedCommitsGrowTheWAL(t *testing.T) {
	if !sqlite.OFDLockingEnabled() {
		t.Skip("the WAL is not open")
	}
	const commits = 150
	for name, c := range map[string]struct {
		noSync      bool
		free        int64
		least, most int
	}{
		"synced":        {free: math.MaxInt64, least: 1, most: commits / 15},
		"not synced":    {noSync: true, free: math.MaxInt64, least: commits, most: commits},
		"a full volume": {free: maxReserveBytes, least: commits, most: commits},
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := &diskRig{t: t, noSync: c.noSync}, t.TempDir()
			writers := []*DB{r.open(dir), r.open(dir)} // neither may pad over the other's frames
			for _, d := range writers {
				defer d.Close()
				d.opt.FreeBytes = func(string) (int64, error) { return c.free, nil }
			}
			grown := 0
			for i := range commits {
				r.db = writers[i%2]
				before := Size(r.walPath())
				r.must(r.insertSmall())
				if Size(r.walPath()) > before {
					grown++
				}
			}
			if grown < c.least || grown > c.most {
				t.Errorf("%d commits have grown the WAL, want %d to %d", grown, c.least, c.most)
			}
			r.wantSmallRows(dir, commits)
		})
	}
}

// Covers R3000 and R3973.
func TestCommitsOverZerosThatTheDiskHasFailedSurviveAPowerCut(t *testing.T) {
	for name, evicts := range map[string]bool{"cached": false, "evicted": true} {
		t.Run(name, func(t *testing.T) {
			thinvolume.Run(t, func(v *thinvolume.Volume) {
				r := &diskRig{Volume: v, t: t}
				r.db = r.open(v.Dir)
				v.Failing(func() {
					if r.insertSmall() == nil {
						t.Fatal("a commit succeeded on a failing disk")
					}
					if evicts {
						v.Evict(r.walPath())
					}
				})
				for range 20 {
					r.must(r.insertSmall())
				}
				r.wantSmallRows(v.AfterPowerCut(), 20)
			})
		})
	}
}
