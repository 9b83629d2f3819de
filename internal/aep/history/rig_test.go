package history_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

var errWaiting = errors.New("still waiting")

// simulate runs a test on a simulated clock, once for each shape of log.
func simulate(t *testing.T, test func(*testing.T, *historytest.Memory)) {
	for name := range shapes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, historytest.NewMemory()) })
		})
	}
}

// node is a journal with a sink that notes each text, and recoveries in brackets.
type node struct {
	*history.Journal
	stateless
	t    *testing.T
	mu   sync.Mutex
	seen []string
}

func start(t *testing.T, log history.Log) *node {
	return startWith(t, history.Config{Log: log, BudgetBytes: 1 << 20})
}

func startWith(t *testing.T, cfg history.Config) *node {
	cfg.Log = shaped(t, cfg.Log)
	n := &node{Journal: history.New(cfg), t: t}
	if err := n.Start(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(t.Context()) })
	return n
}

func (n *node) note(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seen = append(n.seen, text)
}

func (n *node) Reset(history.State)                             { n.note("[") }
func (n *node) Skipped(history.Cursor)                          { n.note("?") }
func (n *node) Dropped(history.Cursor, map[string]history.Drop) { n.note("_") }
func (n *node) Restored()                                       { n.note("]") }
func (n *node) Apply(_ context.Context, records []history.Record) {
	for _, r := range records {
		n.note(string(r.Text))
	}
}

func (n *node) saw(want string) {
	n.t.Helper()
	time.Sleep(time.Second)
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := strings.Join(n.seen, " "); got != want {
		n.t.Fatalf("the sink saw %q, want %q", got, want)
	}
}

// records makes a record of each word; "~" marks a transient one.
func records(words string) (list []history.Record) {
	for word := range strings.FieldsSeq(words) {
		r := history.Record{Text: []byte(word)}
		if word[0] == '~' {
			r.Kind = history.KindTransient
		}
		list = append(list, r)
	}
	return list
}

type outcome struct {
	t      *testing.T
	result chan error
}

func (n *node) call(f func(done func(error)) error) outcome {
	o := outcome{n.t, make(chan error, 1)}
	done := func(err error) {
		o.result <- err
		close(o.result) // a second call panics
	}
	if err := f(done); err != nil {
		done(err)
	}
	synctest.Wait()
	return o
}

func (n *node) submit(words string) outcome {
	return n.call(func(done func(error)) error { return n.Submit(records(words), done) })
}

// is waits up to a second for the outcome.
func (o outcome) is(want error) {
	o.t.Helper()
	got := errWaiting
	select {
	case got = <-o.result:
	case <-time.After(time.Second):
	}
	if !errors.Is(got, want) {
		o.t.Fatalf("outcome %v, want %v", got, want)
	}
}
