package aeptest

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

// CountingFile is a history.db that counts the batches and summaries that are read.
type CountingFile struct {
	*historystore.Log
	BatchesRead, SummariesRead atomic.Int64
	faults                     FileFaults // or nil
}

// SaveFailed is lost on a relay that is killed, which must not begin to trim.
func (l *CountingFile) SaveFailed() {
	if l.faults == nil || !l.faults.IsKilled() {
		l.Log.SaveFailed()
	}
}

func (l *CountingFile) FollowPast(ctx context.Context, from uint64, f func(uint64, [][]byte) error, hole func(history.Hole) error) error {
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

func (l *CountingFile) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := l.Log.Read(ctx, from, to, maxBytes)
	l.BatchesRead.Add(int64(len(slice.Batches)))
	return slice, err
}

func (l *CountingFile) ReadFleets(ctx context.Context, fleets []string, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := l.Log.ReadFleets(ctx, fleets, from, to, maxBytes)
	l.BatchesRead.Add(int64(len(slice.Batches)))
	return slice, err
}

func (l *CountingFile) Follow(ctx context.Context, from uint64, f func(uint64, [][]byte) error) error {
	return l.Log.Follow(ctx, from, func(number uint64, parts [][]byte) error {
		l.BatchesRead.Add(int64(min(len(parts), 1)))
		return f(number, parts)
	})
}

func (l *CountingFile) Get(key history.ItemKey) (history.Item, error) {
	if key.Kind == history.ItemSummary {
		l.SummariesRead.Add(1)
	}
	return l.Log.Get(key)
}

func (l *CountingFile) Summaries(fleet string, class uint8, before history.Cursor, limit int) ([]history.Item, error) {
	items, err := l.Log.Summaries(fleet, class, before, limit)
	l.SummariesRead.Add(int64(len(items)))
	return items, err
}

func (l *CountingFile) Save(ctx context.Context, p history.Part) error {
	if l.faults != nil {
		if err := l.faults.BeforeSave(p); err != nil {
			return err
		}
	}
	return l.Log.Save(ctx, p)
}

// FileFaults can fail a save, and hold back the follower.
type FileFaults interface {
	BeforeSave(history.Part) error
	BeforeBatch(ctx context.Context, number uint64) error
	IsKilled() bool
}

// FileRig is a node on a history.db, in simulated time.
type FileRig struct {
	PagingRig
	File       *CountingFile
	FileConfig historystore.Config
	Faults     FileFaults // or nil
}

// WithFile runs a test on a node with a new file. It sets the path and the intervals of cfg.
func WithFile(t *testing.T, cfg historystore.Config, test func(*testing.T, *FileRig)) {
	cfg.Path, cfg.NoSync = filepath.Join(t.TempDir(), historystore.FileName), true
	cfg.PollInterval, cfg.UpkeepInterval = 10*time.Second, 10*time.Second
	synctest.Test(t, func(t *testing.T) {
		r := &FileRig{FileConfig: cfg}
		r.Start(t)
		test(t, r)
	})
}

// Start opens the file, and starts a new node on it.
func (r *FileRig) Start(t *testing.T) {
	log, err := historystore.Open(r.FileConfig)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	r.File = &CountingFile{Log: log, faults: r.Faults}
	r.Rig = NewHistoryRig(t, history.Config{Log: r.File})
}

// Restart stops the node in an orderly way, and starts a new one on the same file.
func (r *FileRig) Restart(t *testing.T) {
	if err := r.Journal.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.File.Close(); err != nil {
		t.Fatal(err)
	}
	r.Start(t)
}

// listed returns all pages of the list of sessions, as "name:events".
func (r *FileRig) listed() (all []string) {
	for p := (AnswerPage{More: true}); p.More; {
		p = r.Page("/sessions?since=1999-01-01T00:00:00Z&limit=70&page=" + p.Next)
		for _, s := range p.Sessions {
			all = append(all, fmt.Sprint(s.Session, ":", s.Events))
		}
	}
	return all
}

// WantListed checks the whole list of sessions, as "name:events" and the latest first.
func (r *FileRig) WantListed(want ...string) {
	r.T.Helper()
	if got := r.listed(); !slices.Equal(got, want) {
		r.T.Errorf("listed %v, want %v", got, want)
	}
}

// FillSummaries stores n sessions with large questions, and returns them as they are listed. Each has
// its own person, so that they push out anybody's summaries.
func (r *FileRig) FillSummaries(n int) (listed []string) {
	question := Typed(0, "attention.requested", `,"sluiceperson":%q,"data":{"prompt":"`+strings.Repeat("x", 60<<10)+`"}`)
	for i := range n {
		name := fmt.Sprint("crowd", i)
		r.Append(OfSession(name, fmt.Sprintf(question, name)))
		listed = slices.Insert(listed, 0, name+":1")
	}
	return listed
}
