package contract

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestBeforeHello is the left column of the table of R306 (W3).
// Also covers R307.
func TestBeforeHello(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	notHello := []string{
		`null`, `[]`, `5`, `"x"`, `true`, `{}`, `{"type":5}`, `{"type":null}`, `{"type":"subscribe","id":1}`, `{"type":"ping"}`,
		`{"type":"pong"}`, `{"type":"roster"}`, `{"type":"unknown"}`, `{"type":"HELLO","versions":["0.1"]}`,
		relaytest.Event{Session: "s"}.JSON(), relaytest.AgentEvent().JSON(), `{"type":"not.valid"}`,
	}
	for _, text := range notHello {
		w := f.Dial(t, relaytest.WSOptions{})
		w.Say(text)
		w.Refused("hello-required")
		if reason := w.Closes(1002); reason != "hello required" {
			t.Errorf("%s: reason %q", text, reason)
		}
	}
	for _, hello := range []string{
		`{"type":"hello"}`, `{"type":"hello","versions":[]}`, `{"type":"hello","versions":["0.2"]}`, `{"type":"hello","versions":"0.1"}`,
		`{"type":"hello","versions":{"0.1":true}}`, `{"type":"hello","versions":[0.1]}`, `{"type":"hello","versions":null}`, `{"type":"hello","versions":[["0.1"]]}`,
	} {
		w := f.Dial(t, relaytest.WSOptions{})
		w.Say(hello)
		if e := w.Refused("version-unsupported"); len(e.Versions) != 1 || e.Versions[0] != "0.1" {
			t.Errorf("%s: versions %q", hello, e.Versions)
		}
		if reason := w.Closes(1002); reason != "version unsupported" {
			t.Errorf("%s: reason %q", hello, reason)
		}
	}
	w := f.Dial(t, relaytest.WSOptions{})
	for _, text := range []string{"", " ", "{", "hello", `{"type":"hello"} x`, `{"type":"hello",}`} {
		w.Say(text)
		w.Refused("bad-json")
	}
	w.Say(fixture.HelloBoth) // it stayed open
	w.Frame("hello")
	if held := f.Held(t); len(held) != 0 {
		t.Errorf("events before hello were taken: %q", held)
	}
}

// TestAfterHello is the right column. Covers R306, R305 and R340.
func TestAfterHello(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	w.Say(
		`null`, `[]`, `5`, `"x"`, `{}`, `{"type":5}`, `{"type":null}`, `{"type":["a.b"]}`, `{"x":1}`,
		fixture.HelloBoth, `{"type":"hello","versions":["9"]}`, `{"type":"pong","t":1}`, `{"type":"subscribed","id":1}`, `{"type":"unsubscribed","id":1}`,
		`{"type":"closing"}`, `{"type":"error","code":"x"}`, `{"type":"replay-exhausted"}`, `{"type":"shed"}`, `{"type":"no-such-frame","x":{}}`, `{"type":""}`,
	)
	fixture.WantTexts(t, "ignored", w.Barrier(), nil)
	for _, text := range []string{"", "{", `{"a":1}{"b":2}`, `nul`, `{"type":"ping","t":01}`} {
		w.Say(text)
		w.Refused("bad-json")
	}
	w.Say(`{"type":"tool.completed"}`)
	wantInvalidEvent(t, `{"type":"tool.completed"}`, w.Text())
	w.Say(`{"type":"tool.completed","id":5}`)
	wantInvalidEvent(t, `{"type":"tool.completed","id":5}`, w.Text())
	fixture.WantTexts(t, "the connection survives", w.Barrier(), nil)
}

// TestBinaryMessagesAreRefused: refused with a frame and a close, before and after hello.
// Covers R306.
func TestBinaryMessagesAreRefused(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for _, greeted := range []bool{false, true} {
		w := f.Dial(t, relaytest.WSOptions{})
		if greeted {
			w.Say(fixture.HelloBoth)
			w.Frame("hello")
		}
		if err := w.SendFrame(relaytest.Frame{Opcode: relaytest.OpBinary, Payload: []byte(fixture.HelloBoth)}); err != nil {
			t.Fatal(err)
		}
		w.Refused("binary-unsupported")
		w.Closes(1003)
	}
}

// TestHelloTimeout: no hello within 10 s.
// Covers R308.
func TestHelloTimeout(t *testing.T) {
	slow.Only(t) // waits 10 s; TestHelloDeadline of package aepserver simulates it
	t.Parallel()
	f := fixture.Start(t, nil)
	begin := time.Now()
	w := f.Dial(t, relaytest.WSOptions{})
	w.Refused("hello-required")
	w.Closes(1002)
	if took := time.Since(begin); took < 8*time.Second || took > 20*time.Second {
		t.Errorf("disconnected after %v, want 10 s", took)
	}
}

// TestPipelinedFramesAreAnsweredInOrder: everything in one write, answers in order.
// Covers R309.
func TestPipelinedFramesAreAnsweredInOrder(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	e := relaytest.Event{Session: "s"}.JSON()
	var glued []byte
	for _, text := range []string{
		fixture.HelloBoth, `{"type":"subscribe","id":"a"}`, e, `{"type":"roster","id":1}`, `{"type":"unsubscribe","id":"a"}`, e,
		`{"type":"subscribe","id":"b","from":"all"}`, `{"type":"ping","t":2}`,
	} {
		glued = append(glued, relaytest.Frame{Opcode: relaytest.OpText, Payload: []byte(text)}.Bytes()...)
	}
	w := f.Dial(t, relaytest.WSOptions{Glued: glued})
	w.Frame("hello")
	w.Frame("subscribed")
	w.Frame("progress.status")
	if r := w.Frame("roster"); len(r.Entries) != 1 {
		t.Errorf("R383: roster has %d entries, want the claim made just before", len(r.Entries))
	}
	w.Frame("unsubscribed")
	w.Frame("subscribed")
	rest := []string{w.Text(), w.Text()} // R329: in either order
	if slices.Sort(rest); rest[0] != e || !fixture.IsFrame(rest[1], "pong") {
		t.Errorf("after the second subscribed: %q, want one replayed event and a pong", rest)
	}
	fixture.WantTexts(t, "and no more", w.Barrier(), nil)
}

// TestWhatAHelloMaySay covers R310 and R311: what a hello may say.
func TestWhatAHelloMaySay(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for _, hello := range []string{
		`{"type":"hello","versions":["0.1"]}`,
		`{"versions":["9","0.1",7,null],"type":"hello","role":"boss","identity":null,"capabilities":null}`,
		`{"type":"hello","versions":["0.1"],"role":5,"identity":"x","capabilities":[],"future":{"a":[1]}}`,
		`{"type":"hello","versions":["0.1"],"role":"emitter","identity":{},"capabilities":{"control":null,"emits":5,"x":{}}}`,
		` {"type":"hello","versions":["0.1"],"role":"consumer","capabilities":{"control":7}} `,
	} {
		w := f.Socket(t, hello)
		fixture.WantTexts(t, hello, w.Barrier(), nil)
	}
}

// TestHelloLimits: what is kept of a hello is bounded. Covers R312 and W35.
func TestHelloLimits(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	hello := func(member string, size int) string {
		v := `{"accepts":["` + strings.Repeat("x", size-len(`{"accepts":[""]}`)) + `"]}`
		return `{"type":"hello","versions":["0.1"],"capabilities":{"` + member + `":` + v + `}}`
	}
	for _, member := range []string{"control", "emits"} {
		f.Socket(t, hello(member, 4096))
		w := f.Dial(t, relaytest.WSOptions{})
		w.Say(hello(member, 4097))
		w.Refused("limit-exceeded")
		w.Closes(1008)
	}
	f.Socket(t, hello("other", 40_000))
}

// TestClientPing: t comes back as spelled.
// Covers R330.
func TestClientPing(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	for _, v := range []string{`1`, `1.0`, `1E3`, `12345678901234567890123`, `"x"`, `"\u0041\n"`, `{"a": [1, 2]}`, `null`, `true`, `-0`, `1e999`} {
		w.Say(`{"type":"ping","t":` + v + `}`)
		text := w.Text()
		if !fixture.IsFrame(text, "pong") || !strings.Contains(text, v) {
			t.Errorf("t %s answered %s", v, text)
		}
		var members map[string]json.RawMessage
		if err := json.Unmarshal([]byte(text), &members); err != nil || string(members["t"]) != v || len(members) != 2 {
			t.Errorf("t %s answered %s", v, text)
		}
	}
	w.Say(`{"type":"ping"}`, `{"id":1,"type":"ping","x":2}`)
	for range 2 {
		wantJSON(t, "absent t", w.Text(), `{"type":"pong"}`)
	}
}

// TestRelayPing: the relay pings at 25 s, in both ways (R331), and a stream
// gets its comment (R274).
// Covers R330.
func TestRelayPing(t *testing.T) {
	slow.Only(t) // waits 25 s; TestSocketIsPingedAtIntervals and TestStreamPings of package aepserver simulate it
	t.Parallel()
	f := fixture.Start(t, nil)
	begin := time.Now()
	w, s := f.Socket(t, ""), f.Stream(t, "", relaytest.StreamOptions{})
	var frames, protocol int
	for frames == 0 || protocol == 0 {
		m, err := w.Next(poll.Patience)
		if err != nil {
			t.Fatal(err)
		}
		if m.Opcode == relaytest.OpPing {
			protocol++
			continue
		}
		e, err := relaytest.ParseEnvelope(string(m.Data))
		if err != nil || e.Type != "ping" {
			t.Fatalf("got %q", m.Data)
		}
		var ms int64
		if err := json.Unmarshal(e.T, &ms); err != nil || time.Since(time.UnixMilli(ms)).Abs() > time.Minute {
			t.Errorf("t is %s, want ms since 1970", e.T)
		}
		frames++
	}
	if took := time.Since(begin); took < 20*time.Second || took > 45*time.Second {
		t.Errorf("pings after %v, want 25 s", took)
	}
	b, err := s.Next(poll.Patience)
	if took := time.Since(begin); err != nil || b.Raw != ": ping" || took > 45*time.Second {
		t.Errorf("stream: %q, %v after %v; want \": ping\" at 25 s", b.Raw, err, took)
	}
}

// TestGarbageDisturbsNoBystander throws bytes of all kinds at the port; bystanders notice
// nothing.
// Covers R14.
func TestGarbageDisturbsNoBystander(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w, s := f.Socket(t, ""), f.Stream(t, "", relaytest.StreamOptions{})
	w.Subscribe(`{"type":"subscribe","id":"a"}`)
	for i := range 200 {
		var b []byte
		for k := range 1 + i*7%600 {
			b = append(b, byte(k*k*31+i*17+k>>3))
		}
		switch i % 4 {
		case 0:
		case 1:
			b = append([]byte("POST /events HTTP/1.1\r\nHost: "+f.Addr+"\r\nAEP-Version: 0.1\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n"), b...)
		case 2:
			b = append([]byte(relaytest.HandshakeRequest(f.Addr, "/socket", relaytest.WSOptions{})), b...)
		default:
			payload := []byte(fmt.Sprintf(`{"type":%q,"x":%q}`, b[:min(len(b), 20)], b))
			b = append([]byte(relaytest.HandshakeRequest(f.Addr, "/socket", relaytest.WSOptions{})),
				relaytest.Frame{Opcode: relaytest.OpText, Payload: payload}.Bytes()...)
		}
		c := dialRaw(t, f, 0)
		_ = c.Send(b)
		if i%2 == 0 {
			_ = c.CloseWrite()
		} else {
			_ = c.Reset()
		}
	}
	e := relaytest.Event{Session: "s"}.JSON()
	f.Post(t, e)
	if got := s.Event().Data; got != e {
		t.Errorf("stream: %s", got)
	}
	if got := w.Text(); got != e {
		t.Errorf("socket: %s", got)
	}
}
