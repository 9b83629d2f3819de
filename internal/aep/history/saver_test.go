package history_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

const saveTime = 2 * time.Second

// savingNode is a journal whose saves take saveTime, and its sink.
type savingNode struct {
	*node
	begun              atomic.Int64 // saves, apart from the start's
	sinkAsks, trimAsks atomic.Bool
	lacksMemory        atomic.Bool
}

func (n *savingNode) Apply(context.Context, []history.Record) {}
func (n *savingNode) Upkeep() bool                            { return n.sinkAsks.Swap(false) }
func (n *savingNode) MayRest() bool                           { return !n.lacksMemory.Load() }

// UsageItems is called once in each save.
func (n *savingNode) UsageItems(bool) []history.Item {
	n.begun.Add(1)
	time.Sleep(saveTime)
	return nil
}

// store stores so many MiB, in no time.
func (n *savingNode) store(mib int) {
	list := []history.Record{{Session: "s", Text: make([]byte, 1<<20)}}
	for range mib {
		n.call(func(done func(error)) error { return n.Submit(list, done) }).is(nil)
	}
}

func (n *savingNode) wantBegun(want int64) {
	n.t.Helper()
	synctest.Wait()
	if got := n.begun.Load(); got != want {
		n.t.Fatalf("%d saves have begun, want %d", got, want)
	}
}

// eightMiB is a log whose size makes a save due after 1 MiB. It never trims.
type eightMiB struct{ history.Log }

func (l eightMiB) State(ctx context.Context) (history.State, error) {
	state, err := l.Log.State(ctx)
	state.MaxBytes = 8 << 20
	return state, err
}

// askingFile asks for one save whenever asks is set, as a trim does.
type askingFile struct {
	fileShape
	asks *atomic.Bool
}

func (f askingFile) Turn() history.Turn {
	if f.asks.Swap(false) {
		return history.SaveNow
	}
	return history.SaveChanges
}

// duringASave runs a test from the moment at which the events' bytes have first begun a save.
func duringASave(t *testing.T, shape string, test func(*savingNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := new(savingNode)
		log := shapes[shape](eightMiB{historytest.NewMemory()})
		if file, ok := log.(fileShape); ok {
			log = askingFile{file, &n.trimAsks}
		}
		n.node = &node{Journal: history.New(history.Config{Log: log}), t: t}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = n.Close(t.Context()) }()
		if shape == "cluster" { // its start does not wait for its save
			time.Sleep(2 * saveTime)
		}
		n.begun.Store(0)
		n.store(1)
		n.wantBegun(1) // the start's save has begun no rest
		test(n)
	})
}

// Covers R1601.
func TestWhatEndsTheRestAfterASave(t *testing.T) {
	f := func(name string, end func(*savingNode)) {
		t.Run(name, func(t *testing.T) {
			duringASave(t, "file", func(n *savingNode) {
				time.Sleep(saveTime)
				n.store(1)
				time.Sleep(8 * saveTime)
				n.wantBegun(1)
				end(n)
				n.wantBegun(2)
			})
		})
	}
	f("nine times the save's length", func(*savingNode) { time.Sleep(saveTime + time.Second) })
	f("32 MiB", func(n *savingNode) {
		n.store(30)
		n.wantBegun(1)
		n.store(1)
	})
	f("a trim, at the next batch", func(n *savingNode) {
		n.trimAsks.Store(true)
		n.submit("a").is(nil)
	})
	f("the sink, at the next batch", func(n *savingNode) {
		n.sinkAsks.Store(true)
		n.submit("a").is(nil)
	})
	f("a lack of memory, at the next batch", func(n *savingNode) {
		n.lacksMemory.Store(true)
		n.submit("a").is(nil)
	})
	f("a deletion", func(n *savingNode) {
		marker := []history.Record{{Kind: history.KindDelete, Session: "s"}}
		n.call(func(done func(error)) error { return n.Submit(marker, done) }).is(nil)
	})
	f("a stop", func(n *savingNode) { _ = n.Close(n.t.Context()) })
}

func TestAClusterDoesNotRestAfterASave(t *testing.T) {
	duringASave(t, "cluster", func(n *savingNode) {
		time.Sleep(saveTime)
		n.store(1)
		n.wantBegun(2)
	})
}

// Covers R2601.
func TestNoRestFollowsASaveThatATrimCouldNotWaitFor(t *testing.T) {
	duringASave(t, "file", func(n *savingNode) {
		n.store(2) // all that the log may exceed its size by
		time.Sleep(saveTime)
		n.wantBegun(2)
	})
}
