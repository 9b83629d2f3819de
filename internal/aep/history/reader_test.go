package history_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// countedLog counts the batches that are read by number.
type countedLog struct {
	*historytest.Memory
	batches int
}

func (l *countedLog) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	s, err := l.Memory.Read(ctx, from, to, maxBytes)
	if len(s.Batches) > 0 { // the journal's own calls return none
		l.batches += len(s.Batches)
	}
	return s, err
}

// words is a history.Visitor that notes texts, and gaps in brackets.
type words []string

func (w *words) Event(r *history.Record) bool          { *w = append(*w, string(r.Text)); return true }
func (w *words) Gap(why history.Gap, _ history.Cursor) { *w = append(*w, "["+string(why)+"]") }

func (n *node) read(from history.Cursor, sessions ...string) string {
	var all words
	for r := n.NewReader(from, sessions); ; {
		if end, err := r.Read(n.t.Context(), &all); err != nil {
			n.t.Fatal(err)
		} else if end {
			return strings.Join(all, " ")
		}
	}
}

// Covers R837.
func TestReadersUseTheIndex(t *testing.T) {
	simulate(t, func(t *testing.T, memory *historytest.Memory) {
		log := &countedLog{Memory: memory}
		n := start(t, log)
		first := n.Head()
		store := func(session string) {
			n.call(func(done func(error)) error {
				return n.Submit([]history.Record{{Session: session, Text: []byte(session)}}, done)
			}).is(nil)
		}
		const batches = 5000
		for i := range batches {
			if store("common"); i%2000 == 0 {
				store("rare")
			}
		}
		time.Sleep(time.Minute)
		since := history.Since(time.Now())
		store("late")

		if got := n.read(first, "rare", "late"); got != "rare rare rare late" || log.batches != 4 {
			t.Errorf("two sessions: %q from %d batches", got, log.batches)
		}
		if got := n.read(since); got != "late" || log.batches > batches/2 {
			t.Errorf("a time: %q from %d batches", got, log.batches)
		}
		log.TrimTo(batches + 3)
		if got := n.read(history.Since(time.Unix(1, 0))); got != "[trimmed] late" {
			t.Errorf("a time before the oldest batch: %q", got)
		}
	})
}

// Covers R832: in a cluster, heartbeats lie between the batches as this deletion does.
func TestTrimOfNoEventIsNoGap(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := start(t, log)
		first := n.Head()
		n.submit("a").is(nil)
		second := n.Head()
		n.call(func(done func(error)) error {
			return n.Submit([]history.Record{{Kind: history.KindDelete, Session: "other"}}, done)
		}).is(nil)
		n.submit("b").is(nil)
		log.TrimTo(2)
		time.Sleep(time.Minute)
		if got := n.read(first) + ", " + n.read(second); got != "[trimmed] b, b" {
			t.Errorf("got %q", got)
		}
	})
}

// trimmedLog loses a batch after State, before the recovery begins.
type trimmedLog struct{ *historytest.Memory }

func (l trimmedLog) Follow(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error) error {
	l.TrimTo(2)
	return l.Memory.Follow(ctx, from, deliver)
}

// Covers R832 and R837.
func TestTrimDuringTheStartIsAGap(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := start(t, log)
		n.submit("a").is(nil)
		at := n.Head()
		n.submit("b").is(nil)
		n.submit("c").is(nil)
		log.TrimTo(1)
		n = start(t, trimmedLog{log})
		if got := n.read(at) + ", " + n.read(at, ""); got != "[trimmed] c, [trimmed] c" {
			t.Errorf("got %q", got)
		}
	})
}

// Covers R833.
func TestFleetsTakeTurnsToRead(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), make(chan struct{})
		var order []string // one job runs at a time
		for fleet := range strings.FieldsSeq("first big big big big small") {
			if err := n.Schedule(fleet, func(context.Context) { <-release; order = append(order, fleet) }); err != nil {
				t.Fatal(err)
			}
		}
		close(release)
		synctest.Wait()
		if got := strings.Join(order, " "); got != "first big small big big big" {
			t.Errorf("the jobs ran as %q", got)
		}
	})
}
