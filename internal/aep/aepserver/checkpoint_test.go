package aepserver

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
)

// countingFile is a history.db that counts the batches that are read.
type countingFile struct {
	*historystore.Log
	read   atomic.Int64
	faults fileFaults // or nil
}

// fileFaults can fail a save, and hold back the follower.
type fileFaults interface {
	BeforeSave(history.Part) error
	BeforeBatch(ctx context.Context, number uint64) error
	IsKilled() bool
}

// SaveFailed is lost on a relay that is killed, which must not begin to trim.
func (l *countingFile) SaveFailed() {
	if l.faults == nil || !l.faults.IsKilled() {
		l.Log.SaveFailed()
	}
}

func (l *countingFile) FollowPast(ctx context.Context, from uint64, f func(uint64, [][]byte) error, hole func(history.Hole) error) error {
	if l.faults == nil {
		return l.Log.FollowPast(ctx, from, f, hole)
	}
	return l.Log.FollowPast(ctx, from, func(number uint64, parts [][]byte) error {
		if err := l.faults.BeforeBatch(ctx, number); err != nil {
			return err
		}
		if err := f(number, parts); err != nil {
			return err
		}
		return l.faults.BeforeBatch(ctx, number+1) // before the next read of the file
	}, hole)
}

func (l *countingFile) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := l.Log.Read(ctx, from, to, maxBytes)
	l.read.Add(int64(len(slice.Batches)))
	return slice, err
}

func (l *countingFile) Follow(ctx context.Context, from uint64, f func(uint64, [][]byte) error) error {
	return l.Log.Follow(ctx, from, func(number uint64, parts [][]byte) error {
		l.read.Add(int64(min(len(parts), 1)))
		return f(number, parts)
	})
}

func (l *countingFile) Save(ctx context.Context, p history.Part) error {
	if l.faults != nil {
		if err := l.faults.BeforeSave(p); err != nil {
			return err
		}
	}
	return l.Log.Save(ctx, p)
}

// fileRig is a node on a history.db, in simulated time.
type fileRig struct {
	pagingRig
	file   *countingFile
	cfg    historystore.Config
	faults fileFaults // or nil
}

func withFile(t *testing.T, cfg historystore.Config, test func(*testing.T, *fileRig)) {
	cfg.Path, cfg.NoSync = filepath.Join(t.TempDir(), historystore.FileName), true
	cfg.PollInterval, cfg.UpkeepInterval = 10*time.Second, 10*time.Second
	synctest.Test(t, func(t *testing.T) {
		r := &fileRig{cfg: cfg}
		r.start(t)
		test(t, r)
	})
}

func (r *fileRig) start(t *testing.T) {
	log, err := historystore.Open(r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	r.file = &countingFile{Log: log, faults: r.faults}
	r.rig = newHistoryRig(t, history.Config{Log: r.file})
}

func (r *fileRig) restart(t *testing.T) {
	if err := r.journal.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.file.Close(); err != nil {
		t.Fatal(err)
	}
	r.start(t)
}

// listed returns all pages of the list of sessions, as "name:events".
func (r *fileRig) listed() (all []string) {
	for p := (answerPage{More: true}); p.More; {
		p = r.page("/sessions?since=1999-01-01T00:00:00Z&limit=70&page=" + p.Next)
		for _, s := range p.Sessions {
			all = append(all, fmt.Sprint(s.Session, ":", s.Events))
		}
	}
	return all
}

func (r *fileRig) wantListed(want ...string) {
	r.t.Helper()
	if got := r.listed(); !slices.Equal(got, want) {
		r.t.Errorf("listed %v, want %v", got, want)
	}
}

// wantBuffered is wantListed for the plain list, which counts the buffers' events.
func (r *fileRig) wantBuffered(want ...string) {
	r.t.Helper()
	var got []string
	for _, s := range r.page("/sessions").Sessions {
		got = append(got, fmt.Sprint(s.Session, ":", s.Events))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the buffers have %v, want %v", got, want)
	}
}

// crowd stores n sessions with large questions, and returns them as they are listed. Each has
// its own person, so that they push out anybody's summaries.
func (r *fileRig) crowd(n int) (listed []string) {
	question := typed(0, "attention.requested", `,"sluiceperson":%q,"data":{"prompt":"`+strings.Repeat("x", 60<<10)+`"}`)
	for i := range n {
		name := fmt.Sprint("crowd", i)
		r.store(ofSession(name, fmt.Sprintf(question, name)))
		listed = slices.Insert(listed, 0, name+":1")
	}
	return listed
}

// Covers R1604, R1609.
func TestAStartReadsOnlyWhatTheBuffersHold(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		const batches, perBatch = 300, 50
		r.store(startOf("b", "early"))
		for batch := range batches {
			var events []string
			for i := range perBatch {
				events = append(events, typed(batch*perBatch+i, "progress.status", ""))
			}
			r.store(events...)
			r.run()
		}
		r.restart(t)
		if n := r.file.read.Load(); n > batches/3 {
			t.Errorf("the start read %d of %d batches", n, batches)
		}
		r.wantBuffered("s:1000", "early:1")
		r.wantListed(fmt.Sprint("s:", batches*perBatch), "early:1")
	})
}

// Covers R1609.
func TestResendsDoNotShortenARefill(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		for _, from := range []int{0, 400, 0, 400, 0} {
			var events []string
			for seq := range 400 {
				events = append(events, typed(from+seq, "progress.status", ""))
			}
			r.store(events...)
			r.run()
		}
		r.restart(t)
		r.wantBuffered("s:800")
	})
}

// Covers R1609.
func TestForgottenSessionsMakeNoGapInOthers(t *testing.T) {
	withFile(t, historystore.Config{}, func(t *testing.T, r *fileRig) {
		for range 4 {
			r.evict()
		}
		for _, seq := range []int{0, 2, 4} {
			r.store(typed(seq, "progress.status", ""))
		}
		r.restart(t)
		got := r.startStream("blue", "", "Last-Event-ID: s:0:0\r\n").wantSoon(`"seq":2`, `"seq":4`)
		if strings.Contains(got, "replay-exhausted") {
			t.Errorf("a gap in %s", got)
		}
		if r.Hub.StoredFleet("blue").Buffers.Forgotten() == 0 {
			t.Error("the buffers do not know that sessions are forgotten")
		}
	})
}

// Covers R1602, R1603.
func TestSummariesWithoutRoomStayInTheFile(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *fileRig) {
		r.store(typed(0, "session.started", ""), typed(1, "progress.status", ""))
		crowd := r.crowd(200)
		if r.Hub.StoredFleet("blue").Summaries.HighestSeq("s") != 0 {
			t.Fatal("the summary is still in memory")
		}
		r.wantListed(append(crowd, "s:2")...)
		r.restart(t)
		r.wantListed(append(crowd, "s:2")...)
		r.store(typed(1, "progress.status", ""), typed(2, "progress.status", ""))
		r.wantListed(slices.Insert(crowd, 0, "s:3")...)
	})
}

// Covers R1610.
func TestSummariesExpireUnlessTheirAgentIsThere(t *testing.T) {
	withFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *fileRig) {
		r.store(startOf("ann", "claimed"))
		r.store(typed(0, "attention.requested", ""))
		r.socketWith("t-blue", helloClaiming("ann", "claimed"))
		time.Sleep(9 * time.Minute)
		r.wantListed("s:1", "claimed:1")
		time.Sleep(2 * time.Minute)
		if _, kept := r.Hub.StoredFleet("blue").Summaries.ExtentOf("s"); kept {
			t.Error("the summary outlives the history's age")
		}

		r.restart(t)
		time.Sleep(80 * time.Second)
		r.wantListed("claimed:1")
		time.Sleep(time.Minute)
		r.wantListed()
		r.restart(t)
		r.wantListed()
	})
}
