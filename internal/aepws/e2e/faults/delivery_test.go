package faults

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestDeadLetter: hard case 37: a subscriber never acknowledges: three sends, two
// event.redelivered, and one dead letter for those who name it. Others go on.
func TestDeadLetter(t *testing.T) {
	p := start(t, t.TempDir(), "AEPWS_ACK_TIMEOUT_MS=500", "AEPWS_BACKOFF_MS=50", "AEPWS_MAX_ATTEMPTS=3")
	pub := join(t, p.Addr, "publisher")
	undertaker := join(t, p.Addr, "undertaker")
	undertaker.mustSubscribe(t, `{"types":"event.dead_lettered"}`)
	good := mustFollow(t, p.Addr, "good", filterFrom("", "at_least_once"))
	good.letRepeat() // on a machine so busy that its answer takes half a second
	mute := join(t, p.Addr, "mute")
	id := mute.mustSubscribe(t, filterFrom("", "at_least_once")).Payload.Subscription
	n := pub.mustPublish(t, plain("e"))
	sent := fmt.Sprint("task.progress e ", n)
	mute.want(t, "case 37", sent)
	for attempt := 2; attempt <= 3; attempt++ {
		e := mute.want(t, "case 37", "event.redelivered")
		if p := e.Payload; p.Original != "e" || p.Attempt != attempt || p.Subscription != id {
			t.Errorf("case 37: %+v", p)
		}
		if e := mute.want(t, "case 37", sent); e.Delivery.Attempt != attempt {
			t.Errorf("case 37: attempt %d, want %d", e.Delivery.Attempt, attempt)
		}
	}
	if e := undertaker.must(t); e.Type != "event.dead_lettered" || e.Payload.Original != "e" || e.Payload.Attempts != 3 {
		t.Errorf("case 37: %v %+v", e, e.Payload)
	}
	last := pub.mustPublish(t, plain("last"))
	mute.want(t, "B58", fmt.Sprint("task.progress last ", last))
	poll.Until(t, "the last event", func() bool { return good.last() == last })
	good.stop()
	wantRun(t, "who acknowledges", good.end(t), n, last)
	testrelay.CheckLog(t, p)
}

// TestExpired: hard case 39: an event that has expired is acknowledged, and neither
// delivered nor replayed, after a restart neither.
func TestExpired(t *testing.T) {
	dir := t.TempDir()
	p := start(t, dir)
	pub := join(t, p.Addr, "publisher")
	live := mustFollow(t, p.Addr, "live", filterFrom("", ""))
	d := plain("late")
	d.expires = "2020-01-01T00:00:00Z"
	if n := pub.mustPublish(t, d); n != 1 {
		t.Errorf("number %d", n)
	}
	pub.mustPublish(t, plain("next"))
	poll.Until(t, "the next event", func() bool { return live.last() == 2 })
	live.stop()
	wantRun(t, "case 39", live.end(t), 2, 2)
	stop(t, p)
	p = start(t, dir)
	wantRun(t, "case 39, replayed", whole(t, p.Addr, 2), 2, 2)
}

// TestStalled: hard case 38: subscribers that read nothing, or little, while up to
// 100,000 events flow. All are acknowledged, the relay's memory stays far below the
// sum of the subscribers' undelivered events, and another reader gets everything.
// Those that read little see no unreported gap, and the at_least_once one gets every
// event in the end.
func TestStalled(t *testing.T) {
	const stalled = 20
	// At either size, far more is undelivered than the relay has memory.
	rounds, events, padBytes := slow.Size(30, 100), slow.Size(100, 1000), slow.Size(4000, 200)
	p := start(t, t.TempDir(), "SLUICE_SEND_BUFFER=16384", "AEPWS_ACK_TIMEOUT_MS=3600000")
	small := relaytest.WSOptions{RecvBytes: 4096}
	subscribe := func(name, mode string) *client {
		a := joinWith(t, p.Addr, name, small)
		a.mustSubscribe(t, filterFrom("", mode))
		return a
	}
	for i := range stalled { // the relay may cut them while they take nothing
		subscribe(fmt.Sprint("lossy", i), "best_effort")
		subscribe(fmt.Sprint("careful", i), "at_least_once")
	}
	lossy := &slowReader{a: subscribe("lossy", "best_effort")}
	careful := &slowReader{a: subscribe("careful", "at_least_once")}
	reader := mustFollow(t, p.Addr, "reader", filterFrom("", "at_least_once"))
	pub := join(t, p.Addr, "publisher")
	last := int64(0)
	for round := range rounds {
		_, last = pub.mustPublishMany(t, fmt.Sprint("e", round, "-"), events, padBytes)
		for range events / 30 {
			lossy.take(t)
			careful.take(t)
		}
	}
	poll.Until(t, "all events", func() bool { return reader.last() == last })
	reader.stop()
	wantRun(t, "who reads", reader.end(t), 1, int64(rounds*events))
	_, peak, err := p.Memory()
	if err != nil {
		t.Fatal(err)
	}
	unsent := int64(2 * stalled * rounds * events * padBytes)
	t.Logf("at most %d MiB of memory, %d MiB were unsent", peak>>20, unsent>>20)
	if peak > 512<<20 || unsent < peak+256<<20 {
		t.Errorf("B60: %d bytes of memory, %d unsent", peak, unsent)
	}
	for careful.n < last {
		careful.take(t)
	}
	if careful.got != last || careful.dropped != 0 {
		t.Errorf("B60: at_least_once got %d events, and %d dropped", careful.got, careful.dropped)
	}
	testrelay.CheckLog(t, p)
}

// slowReader reads a subscription of all types one event at a time.
type slowReader struct {
	a            *client
	n            int64 // the last number
	got, dropped int64
}

// take reads and acknowledges one event. None is missing without a word.
func (s *slowReader) take(t *testing.T) {
	t.Helper()
	e := s.a.must(t)
	if !e.isDomain() || e.Delivery.Sequence != s.n+e.Delivery.Dropped+1 {
		t.Fatalf("B60: %v after number %d", e, s.n)
	}
	if err := s.a.acknowledge(e); err != nil {
		t.Fatal(err)
	}
	s.n = e.Delivery.Sequence
	s.got++
	s.dropped += e.Delivery.Dropped
}

// TestTooSlow: B60: a subscriber's undelivered events leave the log before it
// reads: its subscription expires with its last cursor, from which it goes on with
// a gap that it is told of.
func TestTooSlow(t *testing.T) {
	p := start(t, t.TempDir(), "SLUICE_SEND_BUFFER=16384", "AEPWS_RETENTION_EVENTS=100", "AEPWS_ACK_TIMEOUT_MS=3600000")
	slow := joinWith(t, p.Addr, "slow", relaytest.WSOptions{RecvBytes: 4096})
	slow.mustSubscribe(t, filterFrom("", "replayable"))
	pub := join(t, p.Addr, "publisher")
	_, last := pub.mustPublishMany(t, "e", 5000, 1000)
	n := int64(0)
	e := slow.must(t)
	for ; e.isDomain(); e = slow.must(t) {
		if e.Delivery.Sequence != n+1 {
			t.Fatalf("AEPWSFAULTS-3: number %d after %d", e.Delivery.Sequence, n)
		}
		n = e.Delivery.Sequence
		if err := slow.acknowledge(e); err != nil {
			t.Fatal(err)
		}
	}
	if e.Type != "subscription.expired" || e.Payload.Error.Code != "subscription_error" || e.Payload.Error.Details.Reason != "consumer_too_slow" {
		t.Fatalf("B60: %v after number %d", e, n)
	}
	if m := e.Payload.Error.Message; !strings.Contains(m, "100 events (AEPWS_RETENTION_EVENTS)") {
		t.Errorf("the limit is not named: %s", m)
	}
	cursor := e.Payload.Error.Details.LastCursor
	if want := fmt.Sprintf("e%d:%d", n-1, n); cursor != want {
		t.Errorf("B60: last cursor %q, want %q", cursor, want)
	}
	slow.close()
	f := mustFollow(t, p.Addr, "slow", filterFrom(cursor, "replayable"))
	if r := f.created.Payload.Replay; r == nil || r.Status != "gap" {
		t.Errorf("B51: replay %+v", r)
	}
	poll.Until(t, "the last event", func() bool { return f.last() == last })
	f.stop()
	wantRun(t, "after the gap", f.end(t), last-99, last)
	testrelay.CheckLog(t, p)
}
