package usage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// clusterRig has a log with an event in each batch, a bucket, and nodes that sync by turns.
type clusterRig struct {
	t       *testing.T
	boot    string
	began   time.Duration // after noon, of the log
	changes []*Change
	bucket  itemStore
	nodes   []*node
	all     *FleetTotals // has every event
}

type node struct {
	*NodeTotals
	r    *clusterRig
	read uint64
	seen itemStore // the bucket at the last sync
}

func newClusterRig(t *testing.T) *clusterRig {
	return &clusterRig{t: t, boot: "first", bucket: itemStore{}, all: NewNodeTotals(9, noon).Of("f")}
}

func (r *clusterRig) placeOf(batch uint64) TimedPlace {
	return placeAt(batch, r.began+time.Duration(batch)*time.Millisecond)
}

func (r *clusterRig) last() uint64 { return uint64(len(r.changes)) }

func (r *clusterRig) publish(n int) {
	for range n {
		change := tokens(int64(r.last()+1), Names{fmt.Sprint(r.last() % 3)})
		change.Spent.Millis = noon.Add(-time.Duration(r.last()%4) * 10 * time.Hour).UnixMilli()
		r.changes = append(r.changes, change)
		r.all.Add(r.placeOf(r.last()), change)
	}
}

// start starts a node on a log that has lost the batches up to a number.
func (r *clusterRig) start(days int, trimmed uint64, checkpoint itemStore) *node {
	n := &node{NodeTotals: NewNodeTotals(days, noon), r: r, read: trimmed}
	n.UseBucket(true)
	n.ChangeLog()
	n.Load(n.Collect(checkpoint.items()...), r.last())
	n.LoadBucket(n.pull(), r.boot, r.last())
	firstMillis := func() int64 { return r.placeOf(trimmed + 1).Millis }
	n.Begin(firstMillis)
	n.NoteLoss("", trimmed, firstMillis)
	n.Recounted()
	r.nodes = append(r.nodes, n)
	return n
}

func (n *node) readTo(batch uint64) {
	for n.read < batch {
		n.read++
		n.Of("f").Add(n.r.placeOf(n.read), n.r.changes[n.read-1])
	}
}

func (n *node) pull() (p Pulled) {
	p.Whole = n.seen == nil
	if p.Whole {
		n.seen = itemStore{}
	}
	for key := range n.seen {
		if n.r.bucket[key] == nil {
			p.Items = append(p.Items, history.Item{ItemKey: key})
			delete(n.seen, key)
		}
	}
	for key, data := range n.r.bucket {
		if differs(n.seen[key], data) {
			p.Items = append(p.Items, history.Item{ItemKey: key, Data: data})
			n.seen[key] = data
		}
	}
	return p
}

// sync returns how many items it has written.
func (n *node) sync() (written int) {
	now := n.r.placeOf(n.r.last()).Millis
	read := Progress{Boot: n.r.boot, Batch: n.read, Millis: n.r.placeOf(n.read).Millis}
	n.Pull(n.pull(), read, time.UnixMilli(now))
	err := n.Push(read, false, func(it history.Item) error {
		written++
		for _, sh := range []itemStore{n.r.bucket, n.seen} {
			sh[it.ItemKey] = it.Data
			if it.Data == nil {
				delete(sh, it.ItemKey)
			}
		}
		return nil
	})
	if err != nil {
		n.r.t.Fatal(err)
	}
	return written
}

// settle lets the nodes read everything, and sync until they are quiet.
func (r *clusterRig) settle() {
	for quiet, rounds := 0, 0; quiet < 2; rounds++ {
		quiet++
		for _, n := range r.nodes {
			n.readTo(r.last())
			if n.sync() > 0 {
				quiet = 0
			}
		}
		if rounds > 8 {
			r.t.Fatal("the nodes keep writing")
		}
	}
}

func exactly(t Total) string { return projectOf(t) + "/" + hourOf(t) }

func (n *node) wantAll(since TimedPlace) {
	n.r.t.Helper()
	wantTokens(n.r.t, n.Of("f"), exactly, tokensBy(n.r.all, exactly))
	if got := n.CompleteSince(n.Of("f")).UnixMilli(); got != since.Millis {
		n.r.t.Errorf("complete since %d ms after noon, want %d", got-noon.UnixMilli(), since.Millis-noon.UnixMilli())
	}
}

// One node never stops but lags, and the others restart on a trimmed log, some with what a
// node of 1.1.0 has saved. Covers R2318 and USAGE-3.
func TestEveryNodeGetsWhatOneHasCounted(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, r := rand.New(rand.NewPCG(seed, 0)), newClusterRig(t)
			r.publish(1)
			witness := r.start(9, 0, nil)
			for range 40 {
				n := r.nodes[random.IntN(len(r.nodes))]
				switch random.IntN(7) {
				case 0, 1:
					r.publish(1 + random.IntN(5))
				case 2, 3:
					n.readTo(n.read + random.Uint64N(r.last()-n.read+1))
				case 4, 5:
					n.sync()
				default:
					r.nodes = r.nodes[:1+random.IntN(len(r.nodes))]
					r.start(9, random.Uint64N(r.last()), outlinesOf(n, random.IntN(2) == 0))
				}
			}
			r.settle()
			witness.wantAll(r.placeOf(1))
			for _, n := range r.nodes {
				wantTokens(t, n.Of("f"), exactly, tokensBy(r.all, exactly))
			}
			r.publish(1)
			r.settle()
			r.start(9, r.last(), nil)
			for _, n := range r.nodes {
				n.wantAll(r.placeOf(1))
			}
		})
	}
}

// outlinesOf returns a node's checkpoint, which has no pages, or nothing.
func outlinesOf(n *node, exists bool) itemStore {
	saved := itemStore{}
	if exists {
		n.Advance(n.read)
		n.Discard()
		for _, it := range n.Items(true) {
			saved[it.ItemKey] = it.Data
		}
	}
	return saved
}

// Covers R2306 and R2318.
func TestAHoleThatNoNodeCanFillIsReported(t *testing.T) {
	r := newClusterRig(t)
	r.publish(3)
	r.start(9, 0, nil)
	r.settle()
	r.nodes = nil
	r.publish(3)
	r.start(9, 5, nil)
	r.settle()
	n := r.start(9, 6, nil)
	wantTokens(t, n.Of("f"), func(Total) string { return "" }, "=12")
	if got := n.CompleteSince(n.Of("f")).UnixMilli(); got != r.placeOf(6).Millis {
		t.Errorf("complete since %d ms after noon", got-noon.UnixMilli())
	}
}

// Covers R2318.
func TestCountingGoesOnInANewLog(t *testing.T) {
	r := newClusterRig(t)
	r.publish(9)
	since := r.placeOf(1)
	n := r.start(9, 0, nil)
	r.settle()
	r.boot, r.began, r.changes = "second", time.Hour, nil
	n.ChangeLog()
	n.read, n.seen = 0, nil
	r.publish(2)
	r.start(9, 0, nil)
	r.settle()
	for _, n := range r.nodes {
		n.wantAll(since)
	}
}

// The old log's events have higher numbers than the new one's. One node changes the log
// before it takes the other's copy, and one after. Covers R2318.
func TestRecentEventsOfTheOldLogCountOnce(t *testing.T) {
	for _, noticesLate := range []bool{false, true} {
		r := newClusterRig(t)
		r.publish(9)
		since := r.placeOf(1)
		first, second := r.start(9, 0, nil), r.start(9, 0, nil)
		r.settle()
		r.boot, r.began, r.changes = "second", time.Second, nil
		change := func(n *node) {
			n.ChangeLog()
			n.read, n.seen = 0, nil
			n.LoadBucket(n.pull(), r.boot, r.last())
		}
		change(first)
		r.publish(2)
		first.readTo(2)
		first.sync()
		if noticesLate {
			second.Pull(second.pull(), Progress{Boot: "first", Batch: 9}, noon.Add(2*time.Second))
		}
		change(second)
		r.settle()
		first.wantAll(since)
		second.wantAll(since)
	}
}

// Covers R2318.
func TestOneNodeWritesWhileAllAgree(t *testing.T) {
	r := newClusterRig(t)
	r.publish(1)
	first, second := r.start(9, 0, nil), r.start(9, 0, nil)
	r.settle()
	for range 3 {
		for i, n := range []*node{first, second} {
			r.publish(1)
			n.readTo(r.last())
			if written := n.sync(); (written > 0) != (i == 0) {
				t.Fatalf("node %d has written %d items", i, written)
			}
		}
	}
}

// Covers R2307 and R2318.
func TestTheBucketIsErasedAndFilledAgain(t *testing.T) {
	r := newClusterRig(t)
	r.publish(3)
	r.changes[0].Spent.Session = 1
	n := r.start(9, 0, nil)
	r.settle()
	items := len(r.bucket)
	clear(r.bucket)
	n.seen = nil
	r.settle()
	if len(r.bucket) != items || items != 3 {
		t.Errorf("a new bucket got %d of %d items", len(r.bucket), items)
	}
	r.nodes = nil
	r.start(0, 0, nil)
	r.settle()
	if len(r.bucket) != 0 {
		t.Errorf("%d items are left", len(r.bucket))
	}
}

// Covers R2316 and R2318.
func TestAResendCountsOnceIfItsDayCouldNotBeWritten(t *testing.T) {
	r := newClusterRig(t)
	event := tokens(100, Names{"p"})
	event.Spent.Session = 1
	event.Spent.After = event.Spent.Version()
	r.changes = append(r.changes, event)
	first := r.start(9, 0, nil)
	r.settle()

	r.changes = append(r.changes, event) // to a new summary, which takes it for new
	first.readTo(r.last())
	errAway := errors.New("no answer")
	err := first.Push(Progress{Boot: r.boot, Batch: first.read}, true, func(it history.Item) error {
		if _, isDay := ParseDay(it.Name); isDay {
			return errAway
		}
		r.bucket[it.ItemKey] = it.Data
		return nil
	})
	if !errors.Is(err, errAway) {
		t.Fatalf("the push has returned %v", err)
	}

	second := r.start(9, 0, nil)
	second.readTo(r.last())
	var got Amounts
	today := DayOf(noon.UnixMilli())
	second.Of("f").Each(today, today, func(total Total) { got = got.Plus(total.Amounts) })
	if got != event.Spent.Amounts {
		t.Errorf("a node that starts has %+v, want %+v", got, event.Spent.Amounts)
	}
}

// Covers R3041.
func TestTheCheckpointHasThePagesWhileTheBucketIsFull(t *testing.T) {
	r := newClusterRig(t)
	n := r.start(9, 0, itemStore{})
	r.publish(4)
	n.readTo(r.last())
	outlines := len(n.Items(true))

	err := n.Push(Progress{Boot: r.boot, Batch: n.read}, true, func(history.Item) error { return history.ErrBucketFull })
	checkpoint := itemStore{}
	for _, it := range n.Items(true) {
		checkpoint[it.ItemKey] = it.Data
	}
	if err == nil || len(checkpoint) <= outlines {
		t.Fatalf("after the error %v, the checkpoint has %d items, want more than %d", err, len(checkpoint), outlines)
	}

	n = r.start(9, r.last(), checkpoint)
	if got := len(n.Items(true)); got != len(checkpoint) {
		t.Errorf("before its first sync, a node saves %d of %d items", got, len(checkpoint))
	}
	n.sync()
	if got := len(n.Items(true)); got != outlines {
		t.Errorf("once the bucket has room, the checkpoint has %d items, want %d", got, outlines)
	}
}

// Covers R3041. Only a node that writes learns that the bucket is full.
func TestANodeWritesIfAnotherKeepsFailing(t *testing.T) {
	r := newClusterRig(t)
	failing, other := r.start(9, 0, itemStore{}), r.start(9, 0, itemStore{})
	r.publish(4)
	r.settle()
	for round := 1; round <= maxUnfinished; round++ {
		r.publish(4)
		failing.readTo(r.last())
		extent := r.bucket[sharedExtentKey]
		failing.sync()
		r.bucket[sharedExtentKey] = extent // as if its Push had not got that far
		failing.seen[sharedExtentKey] = extent
		r.publish(1)
		other.readTo(r.last())
		if written := other.sync(); (written > 0) != (round == maxUnfinished) {
			t.Errorf("round %d: the other node has written %d items", round, written)
		}
	}
}
