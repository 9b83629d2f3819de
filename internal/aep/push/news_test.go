package push

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	asks  = "Claude Code asks in shop"
	fails = "Claude Code failed"
	soon  = 5 * time.Second
	long  = 10 * time.Minute
)

// Covers R2206, R2210.
func TestOnlyOpenQuestionsAreAnnounced(t *testing.T) {
	inWorld(t, func(w *world) {
		w.emit(question("earlier"))
		pass(time.Minute)
		d := w.device("ann")
		answered, open, expired := w.emit(question("s")), question("a b&c"), question("s")
		open.Data = `{"kind":"permission","prompt":"rm -rf build","expires_at":"2000-01-01T00:11:04.1Z"}`
		expired.Data = `{"expires_at":"2000-01-01T00:01:02Z"}`
		open = w.emit(open)
		w.emit(expired)
		pass(2 * time.Second)
		w.close(answered)
		w.want(d)
		pass(3 * time.Second)
		m := w.want(d, asks)[0]
		want := pushtest.Message{
			Title: asks, Body: "Permission for Bash", Tag: m.Tag, Fragment: "#session=a+b%26c&question=" + open.ID,
			Plaintext: m.Plaintext, Contact: "https://board.example.com", Urgency: "high", Topic: "asks", TTL: 10 * time.Minute,
		}
		if m != want || m.Tag == "" || strings.Contains(m.Plaintext, "rm -rf") {
			t.Errorf("got %+v", m)
		}
		w.restart()
		pass(long)
		w.want(d)
	})
}

// Covers R2210.
func TestHostileNamesFitAndHideCommands(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		for _, session := range []string{strings.Repeat("s", 1024), strings.Repeat("&", 1024)} {
			q := question(session)
			q.Subject, q.Extra = "rm -rf build", fmt.Sprintf(`%q:"\n%s"`, aep.AttrProject, strings.Repeat("<", 500))
			q = w.emit(q)
			pass(long)
			w.close(q)
			if m := d.Take(); len(m) != 1 || m[0].Body != "A question waits." || strings.Contains(m[0].Title, "\n") {
				t.Errorf("got %+v", m)
			}
		}
	})
}

// Covers R4362.
func TestAnAddressedQuestionIsAnnouncedToItsPeople(t *testing.T) {
	inWorld(t, func(w *world) {
		ann, bob, plain := w.device("ann"), w.device("bob"), w.device("plain")
		f := func(names string, toBob ...string) {
			q := question("s")
			q.Data = `{"kind":"permission","for":` + names + `}`
			q = w.emit(q)
			pass(long)
			w.want(ann, asks)
			w.want(plain, asks)
			w.want(bob, toBob...)
			w.close(q)
		}
		f(`["ann"]`)
		f(`[7, "Bob", ["bob"], "\u0061nn"]`)
		f(`["bob", "ann"]`, asks)
		for _, nobody := range []string{`[]`, `["", 7, null]`, `"ann"`, `{"ann":true}`, `null`} {
			f(nobody, asks)
		}
	})
}

// Covers R4362.
func TestALaterRoundIsAnnouncedToWhomItIsNews(t *testing.T) {
	inWorld(t, func(w *world) {
		ann, bob, plain := w.device("ann"), w.device("bob"), w.device("plain")
		var last relaytest.Event
		round := func(digit, reason, names, named string) {
			q := question(aep.KeptPrefix + strings.Repeat(digit, aep.KeptDigits))
			q.Data = `{"kind":"permission","respond_via":["control"],"for":` + names + `}`
			if reason != "" {
				w.close(last)
				q.Extra += fmt.Sprintf(`,"cause":%q,%q:%q,%q:%q`, last.ID, aep.AttrReason, reason, aep.AttrNamed, named)
			}
			last = w.emit(q)
		}
		want := func(told ...*pushtest.Device) {
			t.Helper()
			pass(long)
			for _, d := range []*pushtest.Device{ann, bob, plain} {
				if slices.Contains(told, d) {
					w.want(d, asks)
				} else {
					w.want(d)
				}
			}
		}
		round("a", "", `["ann"]`, "")
		want(ann, plain)
		round("a", aep.ReasonReplaced, `["ann","bob"]`, `["bob"]`)
		want(bob)
		round("a", aep.ReasonReplaced, `["ann"]`, "")
		want()
		for _, reason := range []string{aep.ReasonSetAside, aep.ReasonRevoked} {
			round("a", reason, `["ann"]`, "")
			want(ann, plain)
		}
		w.close(last)

		// A handover overtakes the first notification.
		round("b", "", `["ann","bob"]`, "")
		pass(time.Second)
		round("b", aep.ReasonReplaced, `["ann"]`, "")
		want(ann, plain)

		// A question that was handed over still counts.
		round("b", aep.ReasonReplaced, `["ann","cy"]`, `["cy"]`)
		w.restart()
		want()
		w.emit(question("s"))
		pass(long)
		w.want(ann, "2 questions wait")
	})
}

// Covers R2206.
func TestTheGrantDecides(t *testing.T) {
	inWorld(t, func(w *world) {
		ann, bob, lead, plain := w.device("ann"), w.device("bob"), w.device("lead"), w.device("plain")
		blind, narrow, blue := w.device("blind"), w.device("narrow"), w.device("blue")
		owned := question("anns")
		owned.Extra += fmt.Sprintf(`,%q:"ann"`, aep.AttrOwner)
		owned = w.emit(owned)
		pass(29 * time.Second)
		w.want(ann, asks)
		w.want(lead)
		w.want(plain)
		pass(soon)
		w.want(lead, asks)
		w.want(plain, asks)
		pass(long)
		for _, d := range []*pushtest.Device{ann, bob, blind, narrow, blue} {
			w.want(d)
		}

		w.close(owned)
		mine := w.emit(question("mine"))
		pass(soon)
		for _, d := range []*pushtest.Device{ann, bob, lead, plain, narrow} {
			w.want(d, asks)
		}
		if m := w.want(blind, asks)[0]; strings.Contains(m.Plaintext, "Bash") {
			t.Errorf("the capture level none gets %s", m.Plaintext)
		}
		w.want(blue)

		w.close(mine)
		w.emit(question("theirs"))
		pass(long)
		w.want(narrow)
		w.want(ann, asks)
		w.emitIn("blue", question("s"))
		pass(long)
		w.want(ann)
		if m := w.want(blue, asks)[0]; !strings.HasSuffix(m.Fragment, "&fleet=blue") {
			t.Errorf("the fragment is %s", m.Fragment)
		}
	})
}

// Covers R2207.
func TestDeviceIsToldOfEndedRuns(t *testing.T) {
	inWorld(t, func(w *world) {
		all, failures := w.device("ann"), w.remote.Subscribe()
		sub := subscription(failures)
		sub.Finished = false
		_, err := w.Register(w.grant("ann"), sub, "")
		w.check(err)
		end := func(session, typ string) {
			w.emit(relaytest.Event{Type: typ, Session: session, Run: "r", Data: `{"reason":"secret"}`})
		}

		w.emit(relaytest.Event{Type: "session.started", Session: "s", Extra: question("").Extra})
		end("s", "run.finished")
		w.emit(relaytest.Event{Type: "session.ended", Session: "s"})
		pass(long)
		if m := w.want(all, "Claude Code finished in shop")[0]; m.Fragment != "#session=s" {
			t.Errorf("got %+v", m)
		}
		w.want(failures)

		w.emit(relaytest.Event{Type: "session.started", Session: "child", Data: `{"parent":{"session":"s"}}`})
		end("child", "run.failed")
		end("x.otel", "run.finished")
		end("stopped", "run.cancelled")
		end("busy", "run.failed")
		w.emit(relaytest.Event{Type: "run.started", Session: "busy", Run: "next"})
		pass(long)
		w.want(all)

		end("y.otel", "run.failed")
		end("z", "run.finished")
		pass(long)
		w.want(all, "2 runs ended, and 1 of them failed")
		if m := w.want(failures, "Claude Code failed")[0]; strings.Contains(m.Plaintext, "secret") || m.Contact != projectContact {
			t.Errorf("got %+v", m)
		}
	})
}

// Covers R2208.
func TestOnceForEach(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		forTerminal := func(first relaytest.Event) {
			again := question(first.Session)
			again.Cause, again.Data = first.ID, `{"kind":"permission","respond_via":["oob"]}`
			w.emit(again)
			w.close(first)
		}
		first := w.emit(question("s"))
		run := w.emit(relaytest.Event{Type: "run.failed", Session: "r"})
		pass(soon)
		w.want(d, asks, "Claude Code failed")
		w.emit(first)
		w.restart()
		pass(soon)
		forTerminal(first)
		pass(soon)
		w.restart()
		pass(long)
		w.history = nil
		w.restart()
		w.emit(first)
		w.emit(run)
		pass(long)
		w.want(d)

		forTerminal(w.emit(question("quick"))) // the first one was never announced
		pass(long)
		w.want(d, "2 questions wait")

		w.emit(question("before-the-restart"))
		w.emit(relaytest.Event{Type: "run.finished", Session: "old"})
		w.restart()
		pass(long)
		w.want(d, "3 questions wait")
	})
}

// Covers R2209.
func TestABurstIsOneMessage(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		for i := range 7 {
			w.emit(question(fmt.Sprint(i)))
			pass(100 * time.Millisecond)
		}
		pass(time.Second)
		for i := range 3 {
			w.emit(question(fmt.Sprint("later", i)))
			pass(1500 * time.Millisecond)
		}
		pass(long)
		if m := w.want(d, "7 questions wait", "10 questions wait")[0]; m.Count != 7 || m.Fragment != "" {
			t.Errorf("got %+v", m)
		}
	})
}

func answer(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

// Covers R2211.
func TestAnswersOfTheService(t *testing.T) {
	inWorld(t, func(w *world) {
		gone, refusing, down, back := w.device("ann"), w.device("ann"), w.device("ann"), w.device("ann")
		gone.AnswerWith(answer(410))
		refusing.AnswerWith(answer(403))
		down.AnswerWith(answer(503))
		back.AnswerWith(answer(429))
		w.emit(relaytest.Event{Type: "run.failed", Session: "s"})
		pass(soon)
		back.AnswerWith(nil)
		pass(long)
		w.want(gone, fails)
		w.want(refusing, fails)
		w.want(down, fails, fails, fails, fails)
		w.want(back, fails, fails)
		if got, want := w.Counters(), (Counters{Devices: 3, Sent: 1, Failed: 6, Gone: 1, Dropped: 1}); got != want || strings.Contains(w.stored(), gone.Key) {
			t.Errorf("got %+v, want %+v, and the file without the device", got, want)
		}
	})
}

// Covers R2214.
func TestNobodyDelaysTheOthers(t *testing.T) {
	inWorld(t, func(w *world) {
		slow, quick, blue := w.device("ann"), w.device("ann"), w.device("blue")
		slow.AnswerWith(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		for i := range maxInboxEvents + 5 {
			w.emit(question(fmt.Sprint(i)))
		}
		w.emitIn("blue", question("s"))
		pass(soon)
		w.want(blue, asks)
		w.want(quick, "1024 questions wait")
		if got, want := w.Counters().Dropped, int64(5+2*(maxInboxEvents-maxQueued)); got != want {
			t.Errorf("%d are dropped, want %d", got, want)
		}
		w.emit(question("next"))
		pass(soon)
		w.want(quick, "1025 questions wait")
		w.want(slow, "1024 questions wait")
		if got := len(w.devices[quick.Endpoint].told); got != maxRemembered*keyBytes {
			t.Errorf("the memory has %d bytes", got)
		}
	})
}

// Covers R2500.
func TestASecondTextIsNotAnnounced(t *testing.T) {
	inWorld(t, func(w *world) {
		forged := w.emit(question("s"))
		pass(time.Minute)
		d := w.device("ann")
		forged.Seq, forged.Subject = 0, "Read"
		w.emit(forged)
		pass(long)
		w.want(d)
	})
}

// Covers R3420.
func TestAStreamedReplyIsNotAnnounced(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		for _, typ := range []string{"run.started", "x.sluice.message.delta", "x.sluice.message.delta", aep.TypeReplied} {
			w.emit(relaytest.Event{Type: typ, Session: "s", Run: "r", Subject: "m", Data: `{"text":"word"}`})
			pass(long)
			w.want(d)
		}
		w.emit(relaytest.Event{Type: "run.failed", Session: "s", Run: "r"})
		pass(long)
		w.want(d, fails)
	})
}
