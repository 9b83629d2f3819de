package contract

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestUnsequencedClasses: liveness and foreign events go out live, without
// an id, and are neither held nor a claim (R142, R143, R272).
func TestUnsequencedClasses(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	s, w := f.Stream(t, "", relaytest.StreamOptions{}), f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"a"}`)
	emitter := f.Socket(t, "")
	events := []string{
		relaytest.AgentEvent().JSON(),
		relaytest.Event{Type: "attention.routed", Session: "s", NoSeq: true}.JSON(),
		relaytest.Event{Type: "x.acme.a.b", Session: "s", Seq: 4}.JSON(),
		relaytest.Event{Type: "control.accepted", Session: "s", Seq: 5, Epoch: 2}.JSON(),
	}
	ids := []string{"", "", "s:0:4", "s:2:5"}
	for round, publish := range []func(...string){
		func(e ...string) { f.Post(t, e...) },
		func(e ...string) { emitter.Say(e...) },
	} {
		publish(events[:2]...)
		for i, want := range events[:2] {
			b := s.Event()
			if b.Data != want || b.HasID || w.Text() != want {
				t.Errorf("round %d: event %d: block %q, want no id", round, i, b.Raw)
			}
		}
		if got := claimsOf(t, f, emitter); len(got) != 0 {
			t.Errorf("R143: claims %q after agent and foreign events", got)
		}
	}
	fixture.WantTexts(t, "R142: held", f.Held(t), nil)
	emitter.Say(events[2:]...)
	for i, want := range events[2:] {
		if b := s.Event(); b.Data != want || b.ID != ids[i+2] || w.Text() != want {
			t.Errorf("event %d: block %q, want id %s", i, b.Raw, ids[i+2])
		}
	}
	fixture.WantTexts(t, "R144: held", f.Held(t), events[2:])
	fixture.WantTexts(t, "R144: claims", claimsOf(t, f, emitter), []string{"s"})
}

// claimsOf is the sorted list of claimed sessions over all connections that
// /connections lists, after everything sent on w was processed.
func claimsOf(t *testing.T, f *fixture.Relay, w *fixture.Socket) []string {
	t.Helper()
	w.Barrier()
	var body struct {
		Connections []struct{ Sessions []string }
	}
	if err := json.Unmarshal(f.Get(t, "/connections").Body, &body); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, c := range body.Connections {
		all = append(all, c.Sessions...)
	}
	slices.Sort(all)
	return all
}

// TestWhatMakesAndEndsAClaim covers R145, R146 and R334: what makes and ends a
// claim, seen through the roster, /connections and command routing. Also covers
// R391.
func TestWhatMakesAndEndsAClaim(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	sender := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	routed := func(session string) string {
		sender.Say(relaytest.Command("control.pause", session).JSON())
		answers := sender.Barrier()
		if len(answers) == 0 {
			return "routed"
		}
		e, err := relaytest.ParseEnvelope(answers[0])
		if err != nil {
			t.Fatal(err)
		}
		return e.Code
	}
	expect := func(what, session, want string) {
		t.Helper()
		if got := routed(session); got != want {
			t.Errorf("%s: command for %q: %s, want %s", what, session, got, want)
		}
	}
	e := relaytest.Event{Session: "http"}.JSON()
	f.Post(t, e)
	expect("R145: posted over HTTP", "http", "no-route")

	emitter := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter"}`)
	emitter.Say(e)
	emitter.Barrier()
	expect("R145: an event the buffer already has", "http", "routed")

	consumer := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	consumer.Say(relaytest.Event{Session: "consumer"}.JSON())
	consumer.Barrier()
	expect("R145: claim of a consumer", "consumer", "no-route")
	if got := f.Held(t); len(got) != 2 {
		t.Errorf("a consumer's event is ordinary: held %q", got)
	}

	emitter.Say(relaytest.Event{Session: "two"}.JSON(), relaytest.Event{Session: "two", Seq: 1, Type: "session.ended"}.JSON())
	emitter.Barrier()
	expect("R146: session.ended", "two", "routed")

	second := f.Socket(t, "")
	second.Say(relaytest.Event{Session: "two", Seq: 2}.JSON())
	second.Barrier()
	expect("R392", "two", "ambiguous")
	_ = second.SendClose(1000, "")
	second.Closes(1000)
	expect("R334: one of two claimants closed", "two", "routed")
	_ = emitter.Reset()
	f.AwaitHealth(t, "R334: emitter reset", func(h fixture.Health) bool { return h.Connections == 2 })
	expect("R334: claimant reset", "two", "no-route")
}

// TestClaimBound: a connection keeps 10,000 claims, the freshest (W35).
// Covers R146.
func TestClaimBound(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	w := f.Socket(t, "")
	name := func(i int) string { return fmt.Sprintf("s%05d", i) }
	send := func(i int) {
		w.Say(relaytest.Event{Session: name(i), ID: "i", Source: "s", Agent: "a"}.JSON())
	}
	for i := range 10_000 {
		send(i)
	}
	send(0) // refreshes the oldest
	send(10_000)
	got := claimsOf(t, f, w)
	if len(got) != 10_000 || slices.Contains(got, name(1)) || !slices.Contains(got, name(0)) || !slices.Contains(got, name(10_000)) {
		t.Errorf("%d claims, from %q to %q; want 10,000 without %s", len(got), got[:2], got[len(got)-1], name(1))
	}
	w.Say(relaytest.Command("control.pause", name(1)).JSON())
	if answers := w.Barrier(); len(answers) != 1 || !strings.Contains(answers[0], "no-route") {
		t.Errorf("command for a dropped claim: %q", answers)
	}
}

// TestOwnEventsComeBack: a connection sees its own events.
// Covers R148.
func TestOwnEventsComeBack(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"a","filter":{"type":"tool.*"}}`)
	in := relaytest.Event{Session: "s", Type: "tool.completed"}.JSON()
	w.Say(relaytest.Event{Session: "s"}.JSON(), in)
	fixture.WantTexts(t, "own events", w.Barrier(), []string{in})
}
