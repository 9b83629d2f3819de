package outbox

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/thinvolume"
)

// Covers R3003.
func TestWaitingEventsSurviveAFailedWriteAndAPowerCut(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := newRig(t)
		r.reopen(func() { r.cfg.Dir = v.Dir })
		var want []string
		v.Failing(func() {
			want = r.progress("s", 100)
			poll.Until(t, "the warning", func() bool {
				log, _ := os.ReadFile(r.logFile)
				return strings.Contains(string(log), "cannot save")
			})
		})
		want = append(want, r.progress("s", 100)...)
		r.reopen(func() { r.cfg.Dir = v.AfterPowerCut() })
		r.startRelay()
		r.awaitSent(200)
		r.wantHeld(want)
	})
}

// Covers R3003.
func TestSessionsShareTheWaitForASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait, rounds = 10 * time.Millisecond, 3
		segments := make([]*segment, rounds*maxSyncs)
		for i := range segments {
			segments[i] = &segment{number: int64(i)}
		}
		failure := errors.New("input/output error")
		var synced atomic.Int64
		began := time.Now()
		err := syncAll(segments, func(g *segment) error {
			time.Sleep(wait)
			synced.Add(1)
			if g.number == 1 {
				return failure
			}
			return nil
		})
		if !errors.Is(err, failure) {
			t.Errorf("the error is %v, want %v", err, failure)
		}
		if n, took := synced.Load(), time.Since(began); n != rounds*maxSyncs || took != rounds*wait {
			t.Errorf("%d syncs took %s, want %d in %s", n, took, len(segments), rounds*wait)
		}
	})
}

// Covers R3975.
func TestWaitingEventsSurviveAFailedWriteAndAnEviction(t *testing.T) {
	for name, then := range map[string]func(*rig, *thinvolume.Volume){
		"sent at once": func(*rig, *thinvolume.Volume) {},
		"sent after a power cut": func(r *rig, v *thinvolume.Volume) {
			r.reopen(func() { r.cfg.Dir = v.AfterPowerCut() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			thinvolume.Run(t, func(v *thinvolume.Volume) {
				r := newRig(t)
				r.reopen(func() { r.cfg.Dir = v.Dir })
				var want []string
				v.Failing(func() {
					want = r.progress("s", 100)
					v.Evict(r.files()[0])
					_ = r.syncSegments()
					v.Evict(r.files()[0])
				})
				want = append(want, r.progress("s", 100)...)
				then(r, v)
				r.startRelay()
				r.awaitSent(200)
				r.wantHeld(want)
			})
		})
	}
}

// Covers R3975.
func TestALogWithLostBlocksOpensAndReportsThem(t *testing.T) {
	thinvolume.Run(t, func(v *thinvolume.Volume) {
		r := newRig(t)
		r.reopen(func() { r.cfg.Dir = v.Dir })
		want := r.progress("s", 1)
		r.reopen(func() {
			v.Failing(func() { // as a process that is killed before its next sync
				f, err := os.OpenFile(r.files()[0], os.O_WRONLY|os.O_APPEND, 0)
				r.must(err)
				_, err = f.WriteString(strings.Repeat("x", 20<<10) + "\n")
				r.must(errors.Join(err, f.Close()))
				v.Evict(r.files()[0])
			})
		})
		r.startRelay()
		r.awaitSent(1)
		r.wantHeld(want)
		r.wantDropped(1, "damaged line")
	})
}

// Covers R3975.
func TestMendFillsHolesFromTheCopy(t *testing.T) {
	for _, c := range []struct {
		text       string
		offset, at int64
		want       string
	}{
		{"\x00\x00", 12, 10, "b\n"},
		{"\x00\x00\x00\x00", 8, 10, "\x00\na\n"},
		{"\x00\n", 2, 10, "\x00\n"},
	} {
		got := []byte(c.text)
		mend(got, c.offset, c.at, []byte("a\nb\n"))
		if string(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
