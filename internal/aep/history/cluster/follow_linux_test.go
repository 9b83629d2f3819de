package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R805, R813, R814.
func TestExpiredMessagesAreNoLoss(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.TransientAge, cfg.Heartbeat = time.Second, time.Hour
	r := openRig(t, cfg)
	heartbeat := r.state().Last
	for _, number := range []uint64{heartbeat, r.add("~alone"), r.add("~head one two ~tail"), r.add("three ~tail"), r.add("~last")} {
		r.awaitExpiry(number)
	}
	r.follow(heartbeat).expect("one two", "three")
}

// Covers R813, R815.
func TestTrimIsALossOnlyForAFollowerBehindIt(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	first, tail := r.add("one"), r.add("head tail")
	live := r.follow(0)
	live.expect("one", "head tail")
	trimBelow := func(number uint64) {
		r.admin(func(s jetstream.Stream) error { return s.Purge(t.Context(), jetstream.WithPurgeSequence(number)) })
	}
	trimBelow(tail)
	last := r.add("two")
	r.follow(first).expectEnd(history.ErrLost)
	r.follow(0).expect("two")
	live.expect("one", "head tail", "two")

	trimBelow(last + 1)
	poll.Until(t, "there is a new anchor", func() bool {
		m, _ := r.askLeader(t.Context(), last+1)
		last = max(last, m.number)
		return m.header.Get(headerKind) == kindAnchor
	})
	live.expect("one", "head tail", "two")
}

// Covers R813.
func TestLaggingReplicaMakesNoHole(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.disableDirectGet()
	_, err := r.conn.client().Subscribe("$JS.API.DIRECT.GET."+r.stream, func(m *nats.Msg) {
		m.RespondMsg(&nats.Msg{Header: nats.Header{"Status": {"404"}}})
	})
	if err != nil {
		t.Fatal(err)
	}
	r.add("one")
	r.add("two parts")
	r.follow(0).expect("one", "two parts")
}

// Covers R813. A server's age limit does not wait for a direct get to end.
func TestTrimWithinAnAnswerIsALoss(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.disableDirectGet()
	first, _, last := r.add("one"), r.add("two"), r.add("three")
	r.admin(func(s jetstream.Stream) error { return s.Purge(t.Context(), jetstream.WithPurgeSequence(last)) })
	_, err := r.conn.client().Subscribe("$JS.API.DIRECT.GET."+r.stream, func(m *nats.Msg) {
		for _, pair := range [][2]uint64{{0, first}, {first, last}} {
			m.RespondMsg(&nats.Msg{Header: nats.Header{
				jetstream.LastSequenceHeader: {fmt.Sprint(pair[0])},
				jetstream.SequenceHeader:     {fmt.Sprint(pair[1])},
				jetstream.TimeStampHeaer:     {time.Now().Format(time.RFC3339Nano)},
			}})
		}
		m.Respond(nil)
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.follow(first).reach(last); !errors.Is(err, history.ErrLost) {
		t.Errorf("Follow returned %v, want ErrLost", err)
	}
}

// Covers R813.
func TestSlowFollowerFetchesWhatWasDropped(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.MaxBytes = 16 << 20
	r := openRig(t, cfg)
	slow := r.follow(0)
	slow.expect()
	var want []string
	func() {
		slow.mu.Lock()
		defer slow.mu.Unlock()
		for i := range maxLiveMessages/maxParts + 3 {
			want = append(want, fmt.Sprint(i, strings.Repeat(" x", maxParts-1)))
			r.add(want[i])
		}
	}()
	slow.expect(want...)
}

// Covers R815, R861.
func TestNodesAgreeOnANewBootAfterTheStreamIsReplaced(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1)
	server, backup := c.Servers[0], t.TempDir()
	a, b := openRig(t, testConfig(c)), openRig(t, testConfig(c))
	copyData := func(to, from string) {
		server.Stop()
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
			t.Fatal(err)
		}
		server.Start()
	}
	a.add("kept")
	copyData(backup, server.Dir)
	seen := map[string]bool{a.state().Boot: true}
	restore := func() { copyData(server.Dir, backup) }
	remove := func() {
		poll.NoError(t, func() error { return a.conn.client().js.DeleteStream(t.Context(), a.stream) })
	}
	for step, replace := range []func(){restore, restore, remove} {
		a.add("lost")
		readers := []*reader{a.follow(0), b.follow(0)}
		for _, r := range readers {
			r.expect([][]string{{"kept", "lost"}, {"kept", "(loss)", "lost"}}[min(step, 1)]...)
		}
		replace()
		for _, r := range readers {
			r.expectEnd(history.ErrReplaced)
		}
		boot := a.state().Boot
		if other, late := b.state().Boot, openRig(t, testConfig(c)).state().Boot; seen[boot] || other != boot || late != boot {
			t.Fatalf("step %d: boot ids %s, %s and %s, want one that is not in %v", step, boot, other, late, seen)
		}
		seen[boot] = true
	}
	a.follow(0).expect() // no cursor is valid in a new stream, so it needs no marker
}

// Covers R815.
func TestComparisonOfAStreamThatIsLongEnough(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.TransientAge, cfg.Heartbeat = time.Second, time.Hour
	r := openRig(t, cfg)
	kept, err := r.askLeader(t.Context(), r.add("kept"))
	if err != nil {
		t.Fatal(err)
	}
	other, gone := messageID{kept.number, kept.stored.Add(-time.Second)}, messageID{number: r.add("~gone")}
	r.awaitExpiry(gone.number)
	next := gone.number + 1
	f := func(name string, last, durable messageID, want bool) {
		t.Helper()
		got, err := (&follower{Log: r.Log, next: next, last: last, durable: durable}).differs(t.Context(), r.state().Last)
		if got != want || err != nil {
			t.Errorf("%s: differs returned %t and %v, want %t", name, got, err, want)
		}
	}
	f("same message", kept.messageID, kept.messageID, false)
	f("another message", other, other, true)
	f("expired after the same message", gone, kept.messageID, false)
	f("expired after another message", gone, other, true)
	f("hole in place of a durable message", gone, gone, true)

	r.add("unread")
	gone = messageID{r.add("~later"), kept.stored}
	r.awaitExpiry(gone.number)
	next = gone.number + 1
	f("new message before the expired one", gone, kept.messageID, true)
	f("new message among skipped numbers", kept.messageID, kept.messageID, true)
}

// Covers R816.
func TestAFollowerKnowsNodesFromHeartbeatsBeforeItsStart(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.Heartbeat = time.Hour
	other := openRig(t, cfg)
	poll.NoError(t, func() error { return other.beat(t.Context()) })
	for i := range 20 {
		other.add(fmt.Sprint("before", i))
	}
	last := other.add("last")
	late := openRig(t, cfg)
	late.follow(last).expect("last")
	if !slices.ContainsFunc(late.Nodes().List(), func(n Node) bool { return n.ID == other.nodes.id }) {
		t.Errorf("it knows only %v", late.Nodes().List())
	}
}
