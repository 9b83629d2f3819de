package aepwsserver

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// wantText checks that the peer has received a text.
func (w *wire) wantText(text string) {
	w.r.t.Helper()
	if got := string(w.Received()); !strings.Contains(got, text) {
		w.r.t.Errorf("%q is not in ...%q", text, got[max(0, len(got)-250):])
	}
}

// Covers B14.
func TestRefusalsNameTheirLimit(t *testing.T) {
	r := newRig(t, rigConfig{settings: func(s *Settings) {
		s.MaxMessageBytes, s.MaxConnections, s.StrictTypes, s.Heartbeat = 2000, 1, true, time.Second
	}})
	f := func(message, want string) {
		t.Helper()
		w := r.open("s")
		w.tell(message)
		w.wantText(want)
		w.Reset()
		r.run()
	}
	f(strings.Repeat(`{"a":`, 65), "nested too deep at offset 320: more than 64 levels (fixed limit)")
	f(`{"a":1}{}`, "unexpected text after the object at offset 7")
	f(strings.Repeat(" ", 2001), "larger than 2000 bytes (AEPWS_MAX_MESSAGE_BYTES)")
	f(event("e", `,"topic":"`+strings.Repeat("x", 513)+`"`), "topic is longer than 512 bytes (fixed limit)")
	f(strings.Replace(event("e"), "task.progress", "log.emitted", 1), "AEPWS_EXTRA_TYPES")
	f(`{"type":"session.started"}`, "session, capabilities, subscription and event")
	f(`{"type":"subscription.requested","payload":{"topic":["a"`+strings.Repeat(`,"a"`, 64)+`]}}`, "64 values (fixed limit)")

	idle, extra := r.connect(0, ""), r.dial(0)
	extra.say(handshake(""))
	extra.wantText("more than 1 connections (AEPWS_MAX_CONNECTIONS)")
	r.pass(11 * time.Second)
	idle.wantText("10000 ms (AEPWS_OPEN_TIMEOUT_MS)")
	silent := r.open("s")
	r.pass(4 * time.Second)
	silent.wantText("3 heartbeat intervals of 1000 ms (AEPWS_HEARTBEAT_MS")
}

// A publisher learns why its event was not stored, but not the relay's paths.
func TestStoreFaultsAreExplained(t *testing.T) {
	s := newRig(t, rigConfig{}).surface
	f := func(cause error, want string) {
		t.Helper()
		if got := s.storeFaultText(&publication{err: fmt.Errorf("/data/aepws.db: %w", cause)}); got != want {
			t.Errorf("%v: got %q, want %q", cause, got, want)
		}
	}
	f(aepwsstore.ErrBusy, "another process has locked the log for more than 5s (fixed limit)")
	f(aepwsstore.ErrDiskFull, "the event could not be stored: the relay's disk is full")
	f(aepwsstore.ErrTakenAway, "the event could not be stored, try again")
	s.Seal()
	f(aepwsstore.ErrStopped, "the relay is shutting down")
}

func TestSubscriptionLimitIsNamed(t *testing.T) {
	n := newFeedRig(t, feedConfig{subs: 1}).open().subscribed(all)
	n.subscribe(all)
	if got := string(n.Received()); !strings.Contains(got, "more than 1 subscriptions (fixed limit)") {
		t.Errorf("got %q", got)
	}
}

// B6, B7: a handshake that two readers could understand differently is refused.
func TestAmbiguousHandshake(t *testing.T) {
	r := newRig(t, rigConfig{token: "t"})
	f := func(status int, code, query string, headers ...string) {
		t.Helper()
		w := r.dial(0)
		w.say(handshake(query, headers...))
		w.refused(query, status, code)
	}
	const right, wrong = "Authorization: Bearer t", "Authorization: Bearer x"
	f(401, "unauthorized", "", right, wrong)
	f(401, "unauthorized", "", wrong, right)
	f(401, "unauthorized", "access_token=t", "Authorization: Basic eDp5", wrong)
	f(400, "protocol_error", "access_token=t&access_token=x")
	f(400, "protocol_error", "access_token=x&access_token=t")
	f(400, "protocol_error", "session_id=a&session_id=b", right)
	r.connect(0, "session_id=s", right, right).want("equal headers", "session.ready s")
}

// B4: behind a proxy the 426 has no Upgrade field, and names the likely cause.
func TestUpgradeRequiredBehindProxy(t *testing.T) {
	w := newRig(t, rigConfig{}).dial(0)
	w.say("GET /aep HTTP/1.1\r\nHost: localhost\r\nVia: 2 proxy\r\n\r\n")
	w.refused("B4", 426, "protocol_error")
	w.wantText("proxy")
	if got := string(w.Received()); strings.Contains(got, "\r\nUpgrade:") {
		t.Errorf("got %q", got)
	}
}

func (r *rig) wantLogged(text string, times int) {
	r.t.Helper()
	if got := r.lines.String(); strings.Count(got, text) != times {
		r.t.Errorf("want %q %d times in the log: %s", text, times, got)
	}
}

// The log says whose events are refused, at a limited rate. One noisy client
// does not hide another.
func TestRefusalsAreLogged(t *testing.T) {
	r := newRig(t, rigConfig{})
	bad := strings.Replace(event("e"), "task.progress", "Bad", 1)
	noisy := r.open("noisy")
	for range 100 {
		noisy.tell(bad)
	}
	r.open("other").tell(event("e", `,"tenant_id":"t"`))
	r.open("syntax").tell("[]")
	r.open("large").tell(strings.Repeat(" ", 1<<20+1))
	r.wantLogged(`"aepws event refused" session=noisy`, 1)
	r.wantLogged(`"aepws event refused" session=other`, 1)
	r.wantLogged("source=agent:a", 2)
	r.wantLogged("aepws session refused", 2)
	for range 30 {
		r.open("many").tell(bad)
	}
	r.wantLogged("\n", 20)
	r.pass(11 * time.Second)
	noisy.tell(bad)
	r.wantLogged("session=noisy", 2)
}

// B56: an id that is reused for other content is counted, and logged once.
func TestReusedIDIsLoggedOnce(t *testing.T) {
	r := newRig(t, rigConfig{})
	w, other := r.open("s"), strings.Replace(event("e"), `"n":1`, `"n":2`, 1)
	w.tell(event("e"), event("e"), other, other)
	r.answered()
	r.wantLogged(`"aepws event id reused" session=s`, 1)
	if n := r.log.Stats().Conflicts; n != 2 {
		t.Errorf("%d conflicts", n)
	}
}

// B47: a subscription with extra members is created, and each name is logged
// once.
func TestExtraFilterMemberIsLoggedOnce(t *testing.T) {
	r := newRig(t, rigConfig{})
	const request = `{"type":"subscription.requested","source":"me","metadata":1,"note":1,` +
		`"payload":{"types":"*","label":"x","subscription_id":"mine"}}`
	r.open("a").tell(request, request)
	r.open("b").tell(request)
	if calls := fmt.Sprint(r.calls(0)); strings.Count(calls, "subscribe {") != 3 {
		t.Errorf("the feed got %s", calls)
	}
	r.wantLogged("aepws subscription member ignored", 2)
	r.wantLogged("member=label", 1)
	r.wantLogged("member=note", 1)
	for i := range 2 * maxLoggedNames {
		r.surface.ignored.add(fmt.Sprint(i))
	}
	if n := len(r.surface.ignored.names); n > maxLoggedNames {
		t.Errorf("%d names are remembered", n)
	}
}

// Covers R922.
func TestMessageNamesItsByteOrderMark(t *testing.T) {
	msg := []byte("\uFEFF{}")
	err := new(aepws.Scanner).Scan(msg, new(aepws.Envelope))
	if got := scanFaultText(msg, err); !strings.Contains(got, "byte order mark") {
		t.Errorf("got %q", got)
	}
}
