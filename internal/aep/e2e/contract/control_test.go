package contract

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// openTarget is a socket that has claimed session and declares capabilities.
func openTarget(t *testing.T, f *fixture.Relay, session, capabilities string) *fixture.Socket {
	t.Helper()
	w := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":`+capabilities+`}`)
	w.Say(relaytest.Event{Session: session, ID: "claim " + session}.JSON())
	w.Barrier()
	return w
}

// wantRefusal wants one error frame for command on w, and no more.
func wantRefusal(t *testing.T, w *fixture.Socket, command, code string) {
	t.Helper()
	got := w.Barrier()
	if code == "" {
		fixture.WantTexts(t, "R394: the sender of "+command, got, nil)
		return
	}
	sent, err := relaytest.ParseEnvelope(command)
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != 1 {
		t.Fatalf("command %s: sender got %q, want one error %s", command, got, code)
	}
	e, err := relaytest.ParseEnvelope(got[0])
	if err != nil || e.Type != "error" || e.Code != code || e.Cause != sent.IDString() || e.Detail == "" || len(e.ID) != 0 {
		t.Errorf("R396: command %s: sender got %s, want error %s with cause and detail", command, got[0], code)
	}
}

// TestNoToken: control does not flow without a token.
// Covers R390.
func TestNoToken(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	target, sender := openTarget(t, f, "s", "{}"), f.Socket(t, "")
	sender.Subscribe(`{"type":"subscribe","id":"q"}`)
	s := f.Stream(t, "", relaytest.StreamOptions{})
	for _, typ := range []string{"control.cancel", "control.pause", "control.resume", "control.attention.respond", "x.acme.control.zap"} {
		for _, session := range []string{"s", "nobody"} {
			command := relaytest.Command(typ, session).JSON()
			sender.Say(command)
			wantRefusal(t, sender, command, "unauthorized")
		}
	}
	fixture.WantTexts(t, "the target", target.Barrier(), nil)
	e := relaytest.Event{Session: "s"}.JSON()
	f.Post(t, e)
	if got := s.Event().Data; got != e {
		t.Errorf("R390: audit fan-out without a token: %s", got)
	}
}

// TestCommandsAreRoutedStepByStep is the table of section 14, with what each step
// fans out.
// Covers R391, R141, R396 and R400.
func TestCommandsAreRoutedStepByStep(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	f.Post(t, relaytest.Event{Session: "history"}.JSON())
	one := openTarget(t, f, "one", `{"control":{"accepts":["control.cancel","x.acme.control.zap"]}}`)
	free := openTarget(t, f, "free", `{}`)
	older := openTarget(t, f, "both", `{}`)
	openTarget(t, f, "both", `{}`)
	older.Barrier() // it is heard, so its claim is not suspended
	sender := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	watcher := f.Socket(t, "")
	watcher.Subscribe(`{"type":"subscribe","id":"q","filter":{"severity":"info"}}`)
	s := f.Stream(t, query("filter", `{"type":["control.*","x.acme.control.*","x.acme.*"]}`), relaytest.StreamOptions{})
	before := len(f.Held(t))
	for _, c := range []struct {
		rule, typ, session, code string
		target                   *fixture.Socket
		audit                    bool
	}{
		{"R391", "control.cancel", "nobody", "no-route", nil, false},
		{"R391 history is no claim", "control.cancel", "history", "no-route", nil, false},
		{"R392", "control.cancel", "both", "ambiguous", nil, false},
		{"R393", "control.pause", "one", "unsupported", nil, true},
		{"R393 prefix is no match", "x.acme.control.zap2", "one", "unsupported", nil, true},
		{"R394", "control.cancel", "one", "", one, true},
		{"R395 vendor", "x.acme.control.zap", "one", "", one, true},
		{"R395 undeclared", "control.attention.respond", "free", "", free, true},
		{"R395 undeclared vendor", "x.b.control.a.b", "free", "", free, true},
	} {
		command := relaytest.Command(c.typ, c.session).JSON()
		sender.Say(command)
		wantRefusal(t, sender, command, c.code)
		for _, target := range []*fixture.Socket{one, free} {
			var want []string
			if target == c.target {
				want = []string{command}
			}
			fixture.WantTexts(t, c.rule+": target", target.Replayed(len(want)), want)
		}
		var audit []string
		if c.audit {
			audit = []string{command}
			if !strings.HasPrefix(c.typ, "x.b") {
				if b := s.Event(); b.Data != command || b.HasID {
					t.Errorf("%s: audit copy %q", c.rule, b.Raw)
				}
			}
		}
		fixture.WantTexts(t, c.rule+": audit fan-out", watcher.Replayed(len(audit)), audit)
	}
	sender.Say(relaytest.Event{Type: "control.cancel", Session: "one"}.JSON()) // with a seq
	sender.Refused("invalid-event")
	fixture.WantTexts(t, "R398: nothing of it is held", f.Held(t)[before:], nil)
}

// TestWhatDeclaresAcceptedCommands: what counts as a declaration (W6).
// Covers R395.
func TestWhatDeclaresAcceptedCommands(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	sender := f.Socket(t, "")
	for i, c := range []struct{ capabilities, code string }{
		{`{}`, ""},
		{`null`, ""},
		{`{"control":null}`, ""},
		{`{"control":{}}`, ""},
		{`{"control":{"accepts":null}}`, ""},
		{`{"control":{"accepts":["control.cancel"]}}`, ""},
		{`{"control":{"accepts":["x","control.cancel","y"]}}`, ""},
		{`{"control":{"accepts":["control\u002ecancel"]}}`, ""},
		{`{"control":{"accepts":[]}}`, "unsupported"},
		{`{"control":{"accepts":["control.pause"]}}`, "unsupported"},
		{`{"control":{"accepts":["control.*"]}}`, "unsupported"},
		{`{"control":{"accepts":["control.cancelled"]}}`, "unsupported"},
		{`{"control":{"accepts":"control.cancel"}}`, "unsupported"},
		{`{"control":{"accepts":{"0":"control.cancel"}}}`, "unsupported"},
		{`{"control":{"accepts":5}}`, "unsupported"},
		{`{"control":{"accepts":true}}`, "unsupported"},
		{`{"control":{"accepts":[5,"control.cancel"]}}`, "unsupported"},
		{`{"control":{"accepts":[null]}}`, "unsupported"},
		{`{"control":{"accepts":[["control.cancel"]]}}`, "unsupported"},
	} {
		session := fmt.Sprint("s", i)
		target := openTarget(t, f, session, c.capabilities)
		command := relaytest.Command("control.cancel", session).JSON()
		sender.Say(command)
		wantRefusal(t, sender, command, c.code)
		var want []string
		if c.code == "" {
			want = []string{command}
		}
		fixture.WantTexts(t, "target that declares "+c.capabilities, target.Replayed(len(want)), want)
		_ = target.Close()
	}
}

// TestExactText: the target gets the message as sent, white space and all;
// audit copies are trimmed (R194) and under their ceiling (R241), and lack what was typed (R398).
// Covers R397.
func TestExactText(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	target := openTarget(t, f, "s", `{"control":{"accepts":["control.attention.respond"]}}`)
	plain := f.Stream(t, "", relaytest.StreamOptions{})
	low := f.Stream(t, "capture=metadata", relaytest.StreamOptions{})
	sender := f.Socket(t, "")
	c := relaytest.Command("control.attention.respond", "s")
	c.ID, c.Capture, c.Data = "retried", "redacted", `{"answer": {"text":"SECRET","values":{"n":1.0,"b":true}} }`
	text := " \t" + c.JSON() + " \t"
	audit := withCapture(t, c.JSON(), "redacted", `{"answer":{"values":{"b":true}}}`)
	for range 2 { // R399: a retry is routed again
		sender.Say(text)
		fixture.WantTexts(t, "target", target.Replayed(1), []string{text})
		wantJSON(t, "R398: audit copy", plain.Event().Data, audit)
		wantJSON(t, "R241: audit copy under a ceiling", low.Event().Data, withCapture(t, c.JSON(), "metadata", `{"answer":{"values":{"b":true}}}`))
	}
	c.Data = `{"answer": {"option":"allow"} }`
	sender.Say(" \t" + c.JSON() + " \t")
	target.Replayed(1)
	if got := plain.Event().Data; got != c.JSON() {
		t.Errorf("R194: audit copy %q", got)
	}
	pretty := strings.Replace(c.JSON(), `,"data"`, ",\r\n\"data\"", 1)
	sender.Say(pretty)
	fixture.WantTexts(t, "target, text with line breaks", target.Replayed(1), []string{pretty})
	if got := plain.Event().Data; got != compact(t, pretty) {
		t.Errorf("R194: audit copy %q", got)
	}
}

// TestOwnCommands: a connection can be its own target, and any role sends.
// Covers R400.
func TestOwnCommands(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	w := openTarget(t, f, "s", `{}`)
	command := relaytest.Command("control.resume", "s").JSON()
	w.Say(command)
	fixture.WantTexts(t, "own command", w.Replayed(1), []string{command})
	w.Subscribe(`{"type":"subscribe","id":"q"}`)
	w.Say(command)
	fixture.WantTexts(t, "own command and its audit copy", w.Replayed(2), []string{command, command})
}

// TestTargetDouble drives the cooperating target through the relay: one
// decision for a command and its retry, acknowledged live on a stream.
// Covers R399.
func TestTargetDouble(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	target, err := relaytest.StartControlTarget(relaytest.TargetConfig{
		Addr: f.Addr, Token: fixture.Token, Session: "s", Accepts: []string{"control.attention.respond", "control.cancel"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := target.Close(); err != nil {
			t.Errorf("control target: %v", err)
		}
	}()
	s := f.Stream(t, query("filter", `{"session":"s"}`), relaytest.StreamOptions{})
	sender := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	command := relaytest.Command("control.cancel", "s")
	command.Run = "r1"
	text := command.JSON()
	next := func(want string) relaytest.Envelope {
		t.Helper()
		e, err := relaytest.ParseEnvelope(s.Event().Data)
		if err != nil || e.Type != want {
			t.Fatalf("got %q, want %s", e.Type, want)
		}
		return e
	}
	sender.Say(text)
	next("control.cancel")
	ack := next("control.accepted")
	if outcome := next("run.cancelled"); outcome.Run != "r1" || outcome.Cause != ack.Cause {
		t.Errorf("outcome %+v", outcome)
	}
	sender.Say(text)
	next("control.cancel")
	if again := next("control.accepted"); again.IDString() != ack.IDString() || again.Seq != ack.Seq {
		t.Errorf("R190: second acknowledgement %+v, want the first %+v", again, ack)
	}
	pause := relaytest.Command("control.pause", "s").JSON()
	sender.Say(pause)
	wantRefusal(t, sender, pause, "unsupported")
	if got := target.Received(); len(got) != 2 || got[0] != text || got[1] != text || target.Executed() != 1 {
		t.Errorf("target received %q and executed %d", got, target.Executed())
	}
	held := f.Held(t)
	if len(held) != 3 || slices.Contains(held, text) {
		t.Errorf("held %q, want start, acknowledgement and outcome", held)
	}
}

// TestStalledTarget: a target that takes nothing is disconnected for it,
// and the sender learns of each command that it did not get (W19).
// Covers R397.
func TestStalledTarget(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	w := f.SocketWith(t, "", relaytest.WSOptions{RecvBytes: 4 << 10})
	w.Say(relaytest.Event{Session: "s"}.JSON())
	w.Barrier()
	sender := f.Socket(t, "")
	c := relaytest.Command("control.pause", "s")
	c.Data = `{"pad":"` + strings.Repeat("x", 100<<10) + `"}`
	sent, routed := 0, true
	for ; routed && sent < 300; sent++ {
		c.ID = fmt.Sprint("c", sent)
		sender.Say(c.JSON())
		for _, answer := range sender.Barrier() {
			e, err := relaytest.ParseEnvelope(answer)
			if err != nil || e.Code != "no-route" {
				t.Fatalf("sender got %.200s", answer)
			}
			routed = false
		}
	}
	if routed {
		t.Fatal("30 MB of commands are queued for a target that reads nothing")
	}
	got := 0
	for {
		m, err := w.Next(poll.Patience)
		if err != nil {
			t.Logf("after %d commands: %v", got, err)
			break
		}
		if m.Opcode == relaytest.OpClose {
			break
		}
		if e, err := relaytest.ParseEnvelope(string(m.Data)); err == nil && e.Type == "control.pause" {
			if e.IDString() != fmt.Sprint("c", got) {
				t.Errorf("command %d has id %s: none may be dropped between others", got, e.ID)
			}
			got++
		}
	}
	if got == 0 || got >= sent {
		t.Errorf("target got %d of %d commands", got, sent)
	}
	f.AwaitHealth(t, "R334", func(h fixture.Health) bool { return h.Connections == 1 })
}
