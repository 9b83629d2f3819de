package outbox

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func TestNewBootGetsOpenSessionsOfAnIdleAgent(t *testing.T) {
	r := newRig(t)
	r.update(func() { r.limits.segmentBytes = 1000 })
	want := r.progress("open", 30)
	want = append(want, r.add(Event{Type: sessionEnded, Session: "ended"})) // R1651
	r.add(Event{Type: "agent.heartbeat"})
	r.startRelay()
	r.awaitSent(32)
	r.sweep(time.Now())
	r.startRelay()
	r.awaitSent(63)
	r.wantHeld(want)

	r.reopen(func() { r.startRelay() })
	r.awaitSent(31)
	r.wantHeld(want)
}

func TestOnlyEventsWithoutAPongAreResent(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	want := r.progress("s", 3)
	r.awaitSent(3)
	r.discard.Store(true)
	want = append(want, r.progress("s", 2)...)
	poll.Until(t, "a lost write", func() bool { return r.link.Load() != nil })
	if s := r.Status(); s.Pending != 2 {
		t.Fatalf("status %+v, want 2 pending", s)
	}
	r.discard.Store(false)
	r.must(r.link.Load().Close())
	r.awaitSent(5)
	r.wantHeld(want)
}

func TestRestartClaimsSessionsWithoutResending(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	r.progress("s", 2)
	r.awaitSent(2)
	r.reopen()
	r.awaitSent(0)
	operator, err := client.New("http://"+r.addr(), token)
	r.must(err)
	command := relaytest.Command("control.cancel", "s").JSON()
	// The command is ambiguous until the relay notices the old connection's end.
	poll.Until(t, "a route", func() bool {
		stats, err := publish.Run(t.Context(), operator, strings.NewReader(command), publish.Options{Socket: &publish.Socket{}})
		return err == nil && stats.Refused == 0
	})
	poll.Until(t, "the command", func() bool { return len(r.commands) > 0 })
	if got := <-r.commands; got != command {
		t.Fatalf("got %s, want %s", got, command)
	}
}

func TestClaimsFitIntoTheHello(t *testing.T) {
	r := newRig(t)
	for range 80 {
		r.progress(NewID()+strings.Repeat("x", 900), 1)
	}
	r.startRelay()
	r.awaitSent(80)
}

func TestWrongTokenIsReportedAndRetried(t *testing.T) {
	r := newRig(t)
	r.startRelay("AEP_TOKEN=another")
	want := r.progress("s", 1)
	poll.Until(t, "the refusal", func() bool { return strings.Contains(r.Status().Error, "token") })
	r.startRelay()
	r.awaitSent(1)
	r.wantHeld(want)
}

func TestRefusedEventsDoNotBlockLaterOnes(t *testing.T) {
	r := newRig(t)
	r.add(Event{Type: "unknown.category", Session: "s"})
	// Append would shorten this event, but a proxy can have a lower limit.
	r.must(r.Repeat("s", []byte(relaytest.Padded("s", 0, "info", maxEventBytes+1000).JSON())))
	want := r.progress("s", 2)
	r.startRelay("AEP_MAX_BODY=65536")
	r.awaitSent(2)
	r.wantHeld(want)
	if s := r.Status(); s.Refused < 2 {
		t.Fatalf("status %+v, want 2 refused", s)
	}
}

func TestCloseDeliversConcurrentAppendsAndRepeats(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	first := r.progress("s", 1)[0]
	r.awaitSent(1)
	var writers sync.WaitGroup
	for _, session := range []string{"s", "s", "t"} {
		writers.Go(func() { r.progress(session, 50) })
	}
	writers.Wait()
	r.must(r.Repeat("s", []byte(first)))
	r.must(r.Close(t.Context()))
	if s := r.Status(); s.Sent != 152 || s.Pending != 0 || s.Sessions != 2 {
		t.Fatalf("status %+v, want 152 sent in 2 sessions", s)
	}
}
