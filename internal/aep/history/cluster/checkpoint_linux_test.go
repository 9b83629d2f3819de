package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func noise(n int) []byte {
	data := make([]byte, n)
	rand.Read(data)
	return data
}

// saveItems saves a part for each item.
func (r rig) saveItems(whole bool, number uint64, items ...history.Item) {
	r.t.Helper()
	for i := range items {
		p := history.Part{Items: items[i : i+1], First: i == 0, Last: i == len(items)-1, Whole: whole, Number: number}
		if err := r.Save(r.t.Context(), p); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r rig) expectLoad(wantErr error, want ...history.Item) {
	r.t.Helper()
	got, err := r.Load(r.t.Context())
	if !errors.Is(err, wantErr) || !reflect.DeepEqual(byKey(got), byKey(want)) {
		r.t.Fatalf("loaded %d items with error %v, want %d other ones and %v", len(got), err, len(want), wantErr)
	}
}

func (r rig) awaitTurn(want history.Turn) {
	r.t.Helper()
	poll.Until(r.t, fmt.Sprint("the turn is ", want), func() bool { return r.Turn() == want })
}

func (r *reader) expectTurn(want history.Turn) {
	r.t.Helper()
	r.reach(r.state().Last)
	if got := r.Turn(); got != want {
		r.t.Fatalf("the turn is %d, want %d", got, want)
	}
}

// R1620, R1621
func TestLoadReturnsTheBestChain(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	a, b := openRig(t, cfg), openRig(t, cfg)
	a.edit(func(c *jetstream.StreamConfig) { c.MaxMsgSize = 16 << 10 })
	a.expectLoad(history.ErrNoCheckpoint)
	one := a.add("one")
	large, empty, changed := item("large", noise(100<<10)), item("empty", []byte{}), item("x", []byte("new"))
	a.saveItems(true, one, large, empty, item("x", []byte("old")), item("gone", []byte("text")))
	two := a.add("two")
	a.saveItems(false, two, changed, item("gone", nil))
	afterA := a.state().Last
	behind := item("behind", []byte("b"))
	b.saveItems(true, one, behind)
	b.expectLoad(nil, large, empty, changed)

	b.follow(0).expect("one", "two")
	slice, err := b.Read(t.Context(), one+1, two, 1)
	if err != nil || len(slice.Batches) != 1 || slice.Batches[0].Number != two || slice.First > one {
		t.Fatalf("read %+v with error %v, want the second batch and no gap", slice, err)
	}

	a.admin(func(s jetstream.Stream) error { return s.Purge(t.Context(), jetstream.WithPurgeSequence(afterA-1)) })
	a.expectLoad(nil, behind)
	a.admin(func(s jetstream.Stream) error { return s.Purge(t.Context()) })
	a.saveItems(false, a.add("three"), changed)
	a.expectLoad(history.ErrNoCheckpoint)
}

// R1621
func TestLoadReadsLittleOfALongStream(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.MaxBytes = 64 << 20
	r := openRig(t, cfg)
	fill := func(from, to int) (last uint64) {
		for i := from; i < to; i++ {
			last = r.add(fmt.Sprint(i, strings.Repeat("x", 32<<10)))
		}
		return last
	}
	x := item("x", []byte("x"))
	r.saveItems(true, fill(0, 1), x)
	r.saveItems(false, fill(1, 500), x)
	fill(500, 510)
	before := r.conn.client().Stats().InBytes
	r.expectLoad(nil, x)
	if n := r.conn.client().Stats().InBytes - before; n > 3<<20 {
		t.Errorf("read %d bytes of 16 MiB", n)
	}
}

// R1621
func TestBrokenChainIsRenewed(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	a, b := openRig(t, cfg), openRig(t, cfg)
	a.follow(0)
	x, one := item("x", []byte("x")), a.add("one")
	a.awaitTurn(history.SaveWhole)
	a.saveItems(true, one, x)
	a.turns.mu.Lock()
	a.turns.own.next.PreviousSum++
	a.turns.mu.Unlock()
	a.saveItems(false, one, item("y", []byte("y")))
	b.expectLoad(history.ErrDamaged, x) // R2304: from the save before the damage
	b.follow(1)
	b.Turn()
	a.awaitTurn(history.SaveWhole)
	a.saveItems(true, one, x)
	b.expectLoad(nil, x)
}

// R1622
func TestOneNodeSaves(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	a := openRig(t, cfg).follow(0)
	a.expectTurn(history.SaveNothing)
	x, one := item("x", []byte("x")), a.add("one")
	a.awaitTurn(history.SaveWhole)
	a.saveItems(true, one, x)
	a.expectTurn(history.SaveChanges)

	b := openRig(t, cfg).follow(one + 1)
	b.Turn()
	poll.Until(t, "the nodes know each other", func() bool { return len(a.nodes.savers())+len(b.nodes.savers()) == 2 })
	a.add("two")
	b.expectTurn(history.SaveNothing)
	a.expectTurn(history.SaveChanges)

	// The writer lives, but does not renew its chain.
	a.add(strings.Repeat("x", 300<<10))
	last := a.add(strings.Repeat("y", 300<<10))
	b.awaitTurn(history.SaveWhole)
	b.saveItems(true, last, x)
	a.expectTurn(history.SaveNothing)

	b.Close()
	a.expectTurn(history.SaveNothing)
	a.add("three")
	a.awaitTurn(history.SaveWhole)
}

// R1622
func TestNodeThatKnowsLessSavesLast(t *testing.T) {
	t.Parallel()
	f := func(other offer, from uint64, want history.Turn) {
		t.Helper()
		l := &Log{cfg: Config{}.withDefaults(), nodes: offlineNodes("b")}
		for _, id := range []string{"a", "c"} {
			l.nodes.heard(offlineNodes(id).beat(0, other), time.Now())
		}
		l.turns.restart(from)
		l.turns.observe(message{messageID: messageID{7, time.Now()}}, kindDurable, time.Minute)
		l.turns.caughtUp(&jetstream.StreamInfo{})
		if got := l.Turn(); got != want {
			t.Errorf("from %d beside %+v, the turn is %d, want %d", from, other, got, want)
		}
	}
	f(offer{}, 0, history.SaveWhole) // nodes of 1.0.0
	f(offer{Saves: true}, 5, history.SaveNothing)
	f(offer{Saves: true, Partial: true}, 5, history.SaveWhole)
	f(offer{Saves: true, Partial: true}, 0, history.SaveNothing)
}

// The writer may have been killed: it counts as live for a while.
//
// R1622
func TestStoppingNodeRenewsAnOverdueChain(t *testing.T) {
	t.Parallel()
	f := func(head, from uint64, want history.Turn) {
		t.Helper()
		l := &Log{cfg: Config{}.withDefaults(), nodes: offlineNodes("b")}
		l.nodes.heard(offlineNodes("a").beat(0, offer{Saves: true}), time.Now())
		l.turns.restart(from)
		l.turns.observe(message{messageID: messageID{9, time.Now()}}, kindDurable, time.Minute)
		l.turns.caughtUp(&jetstream.StreamInfo{State: jetstream.StreamState{FirstSeq: 5}})
		if head != 0 {
			l.turns.latest = link{Head: head, Writer: writerID("a")}
		}
		l.nodes.leaving.Store(true)
		if got := l.Turn(); got != want {
			t.Errorf("from %d with a chain at %d, the turn is %d, want %d", from, head, got, want)
		}
	}
	f(6, 2, history.SaveNothing)
	f(4, 2, history.SaveWhole) // trimmed
	f(0, 2, history.SaveWhole)
	f(4, 0, history.SaveNothing) // it knows less
}

// R1623
func TestChainIsRenewed(t *testing.T) {
	t.Parallel()
	server := natstest.Start(t, 1)
	x := item("x", []byte("x"))
	f := func(name string, cause func(r *reader, number uint64)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := testConfig(server)
			cfg.Name, cfg.Heartbeat = name, 30*time.Millisecond
			r := openRig(t, cfg).follow(0)
			one := r.add("one")
			r.awaitTurn(history.SaveWhole)
			r.saveItems(true, one, x)
			r.expectTurn(history.SaveChanges)
			cause(r, one)
			r.awaitTurn(history.SaveWhole)
		})
	}
	overfill := func(prefix string) func(*reader, uint64) {
		return func(r *reader, _ uint64) {
			for i := range 6 {
				r.add(fmt.Sprint(prefix, i, strings.Repeat("x", 90<<10)))
			}
			r.expectTurn(history.SaveWhole)
			r.expectLoad(nil, x)
		}
	}
	f("size", overfill(""))
	f("transient", overfill("~"))
	f("age", func(r *reader, _ uint64) {
		r.turns.mu.Lock()
		r.turns.heads[0].stored = r.turns.now.Add(-41 * time.Minute)
		r.turns.latestHead = r.turns.heads[0]
		r.turns.mu.Unlock()
		r.edit(func(c *jetstream.StreamConfig) { c.MaxAge = time.Hour })
	})
	f("changes", func(r *reader, number uint64) { r.saveItems(false, number, item("y", noise(70<<10))) })
	f("deletion", func(r *reader, number uint64) {
		if err := r.Save(r.t.Context(), history.Part{First: true, Last: true, Number: number, Deleted: number}); err != nil {
			r.t.Fatal(err)
		}
	})
}

// R1624
func TestSaveIsRefused(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	rd := r.follow(0)
	one := r.add("one")
	r.awaitTurn(history.SaveWhole)
	p := history.Part{Items: []history.Item{item("x", noise(200<<10))}, First: true, Whole: true, Number: one}
	if err := r.Save(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	p.First, p.Last = false, true
	if err := r.Save(t.Context(), p); err == nil || !strings.Contains(err.Error(), "a third of SLUICE_HISTORY") {
		t.Fatalf("a large save gave %v", err)
	}
	r.expectLoad(history.ErrNoCheckpoint)
	r.awaitTurn(history.SaveWhole)

	poll.NoError(t, func() error { return r.conn.client().js.DeleteStream(t.Context(), r.stream) })
	rd.expectEnd(history.ErrReplaced)
	p.First, p.Number = true, r.add("two")
	if err := r.Save(t.Context(), p); !errors.Is(err, history.ErrReplaced) {
		t.Fatalf("a save of the earlier stream gave %v", err)
	}
}
