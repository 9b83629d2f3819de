package historystore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// notes is a sink and a visitor that writes down what it gets.
type notes struct {
	mu    sync.Mutex
	text  string
	fleet string // the only one that it visits, unless it is empty
}

func (n *notes) add(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.text += text
}

func (n *notes) Reset(history.State)                   { n.add("[") }
func (n *notes) Restored()                             { n.add("]") }
func (n *notes) Skipped(history.Cursor)                { n.add("?") }
func (n *notes) Gap(why history.Gap, _ history.Cursor) { n.add("(" + string(why) + ")") }

func (n *notes) Dropped(_ history.Cursor, fleets map[string]history.Drop) {
	n.add(fmt.Sprint(slices.Sorted(maps.Keys(fleets))))
}

func (n *notes) Apply(_ context.Context, records []history.Record) {
	for i := range records {
		n.Event(&records[i])
	}
}

func (n *notes) Event(r *history.Record) bool {
	if n.fleet == "" || n.fleet == r.Fleet {
		n.add(r.Session)
	}
	return true
}

func startJournal(t *testing.T, l *Log) (*history.Journal, *notes) {
	j, sink := history.New(history.Config{Log: l}), new(notes)
	wantErr(t, j.Start(t.Context(), sink), nil)
	t.Cleanup(func() { wantErr(t, j.Close(context.Background()), nil) })
	return j, sink
}

func catchUp(t *testing.T, j *history.Journal) {
	done := make(chan error, 1)
	wantErr(t, j.Barrier(func(err error) { done <- err }), nil)
	wantErr(t, <-done, nil)
}

// Covers R1810.
func TestACommitHasABatchForEachFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, testConfig(t))
		j, sink := startJournal(t, l)
		synctest.Wait() // until the writer sleeps, or it may take the first record alone
		var done sync.WaitGroup
		for word := range strings.FieldsSeq("b1 g1 b2 r~ g2 b- b3") {
			r := history.Record{Fleet: word[:1], Session: word}
			r.Kind = map[byte]history.Kind{'~': history.KindTransient, '-': history.KindDelete}[word[1]]
			done.Add(1)
			wantErr(t, j.Enqueue(history.Origin{}, []history.Record{r}, func(error) { done.Done() }), nil)
		}
		j.Flush()
		done.Wait()
		if got := fmt.Sprint(sink.text, " ", j.Stats().Batches, state(t, l).Last); got != "[]b1b2g1g2r~b-b3 3 4" {
			t.Errorf("the sink, the commits and the batches: %s", got)
		}
	})
}

// Covers R1813 and R1815.
func TestOnlyAFleetsOwnLossIsAGap(t *testing.T) {
	l := limited(t, testConfig(t), 6000)
	began := history.Since(time.Now().Add(-time.Minute))
	j, _ := startJournal(t, l)
	empty := j.Head()
	write(t, l, "bg")
	catchUp(t, j)
	inGreen := j.Head()

	slow := l.cfg
	slow.PollInterval = time.Hour
	behind := limited(t, slow, 6000)
	late, sink := startJournal(t, behind)
	write(t, l, "gbggggg")
	write(t, behind, "g") // wakes its follower
	catchUp(t, late)
	if late.Stats().Resets != 0 || sink.text != "[bg][g]b[g]gggg" {
		t.Errorf("the relay that fell behind got %s", sink.text)
	}

	restarted, _ := startJournal(t, l)
	for _, j := range []*history.Journal{late, restarted} {
		f := func(from history.Cursor, fleet, session, want string) {
			t.Helper()
			got, r := notes{fleet: fleet}, j.NewReader(from, strings.Fields(session))
			if fleet != "" {
				r.OfFleet(fleet)
			}
			if end, err := r.Read(t.Context(), &got); !end || err != nil || got.text != want {
				t.Errorf("fleet %q, session %q, from %+v: got %s (%v), want %s", fleet, session, from, got.text, err, want)
			}
		}
		for _, from := range []history.Cursor{empty, began, history.Oldest} {
			f(from, "b", "", "bb")
			f(from, "b", "b", "bb")
			f(from, "", "", "b(trimmed)b(trimmed)gggg")
		}
		f(inGreen, "b", "", "b")
		f(inGreen, "g", "", "(trimmed)gggg")
		f(inGreen, "g", "g", "(trimmed)gggg")
		f(began, "g", "", "(trimmed)gggg")
		f(history.Oldest, "g", "", "gggg")
		if status, err := j.CursorStatus(t.Context(), inGreen); status != history.Expired {
			t.Errorf("a cursor into a dropped batch is %s (%v)", status, err)
		}
	}
}
