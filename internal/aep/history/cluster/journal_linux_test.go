package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// node is a journal on a real stream. As its sink, it keeps track of erased fleets.
type node struct {
	*history.Journal
	t      *testing.T
	fleets sync.Map // by name, the *fleet
}

type fleet struct{ atomic.Bool }

func (f *fleet) Erased() bool { return f.Load() }

func startNode(t *testing.T, log history.Log) *node {
	t.Helper()
	n := &node{Journal: history.New(history.Config{Log: log, LiveEvents: 1 << 16, LiveBytes: 64 << 20, Wait: poll.Patience}), t: t}
	if err := n.Start(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(t.Context()) })
	return n
}

// linkedConfig reaches a new server through a link. Heartbeats have their usual interval, so
// that a slow test does not look like an outage.
func linkedConfig(t *testing.T, bufferBytes int) (direct, linked Config, link *natstest.Link) {
	c := natstest.Start(t, 1)
	link = natstest.NewLink(t, c.Servers[0], bufferBytes)
	return Config{URL: c.URL(), MaxBytes: 256 << 20}, Config{URL: link.URL(), MaxBytes: 256 << 20}, link
}

func (*node) Reset(history.State)                             {}
func (*node) Skipped(history.Cursor)                          {}
func (*node) Dropped(history.Cursor, map[string]history.Drop) {}
func (*node) Restored()                                       {}

func (n *node) Apply(_ context.Context, records []history.Record) {
	if records[0].Kind != history.KindErase {
		return
	}
	if f, ok := n.fleets.LoadAndDelete(records[0].Fleet); ok {
		f.(*fleet).Store(true)
	}
}

// enqueue submits an event of the fleet that its name's first letter names, with so many KiB that
// do not compress. The caller flushes.
func (n *node) enqueue(name string, kib int) <-chan error {
	f, _ := n.fleets.LoadOrStore(name[:1], new(fleet))
	r := history.Record{Fleet: name[:1], Session: "s", Text: append([]byte(name+" "), noise(kib<<10)...)}
	result := make(chan error, 1)
	if err := n.Enqueue(history.Origin{Fleet: f.(*fleet)}, []history.Record{r}, func(err error) { result <- err }); err != nil {
		n.t.Fatal(err)
	}
	return result
}

// await flushes, and checks the outcomes of submissions.
func (n *node) await(want error, results ...<-chan error) {
	n.t.Helper()
	n.Flush()
	for i, result := range results {
		select {
		case err := <-result:
			if !errors.Is(err, want) {
				n.t.Fatalf("submission %d ended with %v, want %v", i, err, want)
			}
		case <-time.After(poll.Patience):
			n.t.Fatalf("submission %d still waits", i)
		}
	}
}

// names is a history.Visitor that notes events and gaps.
type names []string

func (v *names) Gap(why history.Gap, _ history.Cursor) { *v = append(*v, "("+string(why)+")") }

func (v *names) Event(r *history.Record) bool {
	name, _, _ := strings.Cut(string(r.Text), " ")
	*v = append(*v, name)
	return true
}

// expect reads the whole log with a cursor, which does not hide copies.
func (n *node) expect(want ...string) {
	n.t.Helper()
	caughtUp := make(chan error, 1)
	if err := n.Barrier(func(err error) { caughtUp <- err }); err != nil {
		n.t.Fatal(err)
	}
	n.await(nil, caughtUp)
	var got names
	reader := n.NewReader(n.State().Start(), nil)
	poll.Until(n.t, "the cursor is at the end", func() bool {
		end, err := reader.Read(n.t.Context(), &got)
		return end && err == nil
	})
	if !slices.Equal(got, want) {
		n.t.Fatalf("a cursor reads %q, want %q", got, want)
	}
}
