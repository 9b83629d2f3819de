package contract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestFrameRules covers R303, R333, W2: each broken rule
// closes this connection with its code, and only this one.
func TestFrameRules(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"AEP_MAX_BODY": "1000"})
	bystander := f.Socket(t, "")
	ping := []byte(`{"type":"ping","t":1}`)
	frames := func(fs ...relaytest.Frame) []byte {
		var b []byte
		for _, f := range fs {
			b = append(b, f.Bytes()...)
		}
		return b
	}
	const text, binary, cont, cls, pingOp = relaytest.OpText, relaytest.OpBinary, relaytest.OpContinuation, relaytest.OpClose, relaytest.OpPing
	closeWith := func(code int, reason string) relaytest.Frame {
		return relaytest.Frame{Opcode: cls, Payload: append([]byte{byte(code >> 8), byte(code)}, reason...)}
	}
	cases := []struct {
		name  string
		bytes []byte
		code  int
	}{
		{"unmasked text", frames(relaytest.Frame{Opcode: text, Payload: ping, Unmasked: true}), 1002},
		{"unmasked ping", frames(relaytest.Frame{Opcode: pingOp, Unmasked: true}), 1002},
		{"opcode 3", frames(relaytest.Frame{Opcode: 3, Payload: ping}), 1002},
		{"opcode 7", frames(relaytest.Frame{Opcode: 7, Payload: ping}), 1002},
		{"opcode 0xB", frames(relaytest.Frame{Opcode: 0xB}), 1002},
		{"opcode 0xF", frames(relaytest.Frame{Opcode: 0xF}), 1002},
		{"RSV1", frames(relaytest.Frame{Opcode: text, Payload: ping, RSV: 4}), 1002},
		{"RSV2", frames(relaytest.Frame{Opcode: text, Payload: ping, RSV: 2}), 1002},
		{"RSV3 on a ping", frames(relaytest.Frame{Opcode: pingOp, RSV: 1}), 1002},
		{"RSV1 on a continuation", frames(relaytest.Frame{Opcode: text, Payload: ping[:3], NotFinal: true}, relaytest.Frame{Payload: ping[3:], RSV: 4}), 1002},
		{"continuation first", frames(relaytest.Frame{Opcode: cont, Payload: ping}), 1002},
		{"new text inside a message", frames(relaytest.Frame{Opcode: text, Payload: ping[:3], NotFinal: true}, relaytest.Frame{Opcode: text, Payload: ping}), 1002},
		{"binary inside a message", frames(relaytest.Frame{Opcode: text, Payload: ping[:3], NotFinal: true}, relaytest.Frame{Opcode: binary, Payload: ping}), 1002},
		{"fragmented ping", frames(relaytest.Frame{Opcode: pingOp, NotFinal: true}), 1002},
		{"ping of 126 bytes", frames(relaytest.Frame{Opcode: pingOp, Payload: make([]byte, 126)}), 1002},
		{"Close of 126 bytes", frames(closeWith(1000, strings.Repeat("x", 124))), 1002},
		{"Close of one byte", frames(relaytest.Frame{Opcode: cls, Payload: []byte{3}}), 1002},
		{"Close 999", frames(closeWith(999, "")), 1002},
		{"Close 1004", frames(closeWith(1004, "")), 1002},
		{"Close 1005", frames(closeWith(1005, "")), 1002},
		{"Close 1006", frames(closeWith(1006, "")), 1002},
		{"Close 5000", frames(closeWith(5000, "")), 1002},
		{"Close with a reason that is not UTF-8", frames(closeWith(1000, "\xff")), 1007},
		{"not UTF-8", frames(relaytest.Frame{Opcode: text, Payload: []byte("\"\xff\"")}), 1007},
		{"surrogate in UTF-8", frames(relaytest.Frame{Opcode: text, Payload: []byte("\"\xed\xa0\x80\"")}), 1007},
		{"overlong UTF-8", frames(relaytest.Frame{Opcode: text, Payload: []byte("\"\xc0\xaf\"")}), 1007},
		{"character cut at the end", frames(relaytest.Frame{Opcode: text, Payload: []byte("\"\xe2\x82")}), 1007},
		{"character cut at the end of the last fragment", frames(relaytest.Frame{Opcode: text, NotFinal: true, Payload: []byte("\"\xe2")}, relaytest.Frame{Payload: []byte("\x82")}), 1007},
		{"length 2^34", frames(relaytest.Frame{Opcode: text, Declared: 1 << 34}), 1009},
		{"length 2^40", frames(relaytest.Frame{Opcode: text, Declared: 1 << 40}), 1009},
		{"length 2^63-1", frames(relaytest.Frame{Opcode: text, Declared: 1<<63 - 1}), 1009},
		{"length 2^63", frames(relaytest.Frame{Opcode: text, Declared: 1 << 63}), 1002},
		{"R332 one over", frames(relaytest.Frame{Opcode: text, Declared: 1<<20 + 1}), 1009},
		{"R332 fragments summed", frames(relaytest.Frame{Opcode: text, Payload: bytes.Repeat([]byte(" "), 1<<19), NotFinal: true}, relaytest.Frame{Declared: 1<<19 + 1}), 1009},
	}
	for _, c := range cases {
		for _, greeted := range []bool{true, false} {
			if !greeted && c.code == 1009 && strings.HasPrefix(c.name, "R332") {
				continue
			}
			var w *fixture.Socket
			if greeted {
				w = f.Socket(t, "")
			} else {
				w = f.Dial(t, relaytest.WSOptions{})
			}
			if err := w.Send(c.bytes); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			m := w.Receive()
			if m.Opcode != cls || m.Code != c.code {
				t.Errorf("%s (after hello: %v): got opcode %d %q, close %d; want Close %d", c.name, greeted, m.Opcode, m.Data, m.Code, c.code)
				continue
			}
			_ = w.SendClose(m.Code, "")
			if _, err := w.Drain(poll.Patience); relaytest.IsTimeout(err) {
				t.Errorf("%s: connection stays open", c.name)
			}
		}
	}
	if got := bystander.Barrier(); len(got) != 0 {
		t.Errorf("bystander got %q", got)
	}
	f.AwaitHealth(t, "R334", func(h fixture.Health) bool { return h.Connections == 1 })
}

// TestPreHelloLimit: 64 KiB before hello. Covers R332 and W26.
func TestPreHelloLimit(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	hello := func(size int) string { return fixture.HelloBoth + strings.Repeat(" ", size-len(fixture.HelloBoth)) }
	w := f.Dial(t, relaytest.WSOptions{})
	w.Say(hello(64 << 10))
	w.Frame("hello")
	w = f.Dial(t, relaytest.WSOptions{})
	w.Say(hello(64<<10 + 1))
	if m := w.Receive(); m.Code != 1009 {
		t.Errorf("64 KiB + 1 before hello: %+v, want Close 1009", m)
	}
}

// TestMessageLimitIsExact: the larger of AEP_MAX_BODY and 1 MiB, exactly. Covers
// R332 and W26.
func TestMessageLimitIsExact(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		env   string
		limit int
	}{{"1000", 1 << 20}, {"2000000", 2_000_000}} {
		f := fixture.Start(t, map[string]string{"AEP_MAX_BODY": c.env})
		w := f.Socket(t, "")
		ping := `{"type":"ping","t":1}`
		text := ping + strings.Repeat(" ", c.limit-len(ping))
		w.Say(text)
		w.Frame("pong")
		third := c.limit / 3
		_ = w.SendFrame(relaytest.Frame{Opcode: relaytest.OpText, Payload: []byte(text[:third]), NotFinal: true})
		_ = w.SendFrame(relaytest.Frame{Payload: []byte(text[third : 2*third]), NotFinal: true})
		_ = w.SendFrame(relaytest.Frame{Payload: []byte(text[2*third:])})
		w.Frame("pong")
		_ = w.SendText(text + " ")
		if m := w.Receive(); m.Code != 1009 {
			t.Errorf("AEP_MAX_BODY=%s: %d bytes: %+v, want Close 1009", c.env, c.limit+1, m)
		}
	}
}

// TestFragmentedMessagesAreJoined: fragments, pings between them, and characters
// across them.
// Covers R303.
func TestFragmentedMessagesAreJoined(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	text := `{"type":"ping","t":"é€😀"}`
	for cut := range len(text) {
		payload := fmt.Sprint("p", cut)
		_ = w.SendFrame(relaytest.Frame{Opcode: relaytest.OpText, Payload: []byte(text[:cut]), NotFinal: true})
		_ = w.SendFrame(relaytest.Frame{Opcode: relaytest.OpPing, Payload: []byte(payload)})
		_ = w.SendFrame(relaytest.Frame{NotFinal: true})
		_ = w.SendFrame(relaytest.Frame{Payload: []byte(text[cut:])})
		if m := w.Receive(); m.Opcode != relaytest.OpPong || string(m.Data) != payload {
			t.Fatalf("cut at %d: got %+v, want the pong", cut, m)
		}
		if e := w.Frame("pong"); string(e.T) != `"é€😀"` {
			t.Fatalf("cut at %d: t %s", cut, e.T)
		}
	}
	_ = w.SendFrame(relaytest.Frame{Opcode: relaytest.OpPing, Payload: bytes.Repeat([]byte("x"), 125)})
	if m := w.Receive(); m.Opcode != relaytest.OpPong || len(m.Data) != 125 {
		t.Errorf("ping of 125 bytes: %+v", m)
	}
	_ = w.SendFrame(relaytest.Frame{Opcode: relaytest.OpPong, Payload: []byte("unasked")})
	fixture.WantTexts(t, "an unasked pong", w.Barrier(), nil)
	for i := range len(text) { // one byte a frame
		_ = w.SendFrame(relaytest.Frame{Opcode: byte(1 - min(i, 1)), Payload: []byte(text[i : i+1]), NotFinal: i < len(text)-1})
	}
	w.Frame("pong")
}

// TestCloseIsAnsweredWithTheSameCode: a close is answered with a close of the same code.
// Covers R303.
func TestCloseIsAnsweredWithTheSameCode(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for _, c := range []struct {
		code   int
		reason string
	}{{0, ""}, {1000, ""}, {1000, "bye é"}, {1001, strings.Repeat("x", 123)}, {3000, ""}, {4999, "x"}} {
		for _, greeted := range []bool{true, false} {
			w := f.Dial(t, relaytest.WSOptions{})
			if greeted {
				w.Say(fixture.HelloBoth)
				w.Frame("hello")
			}
			if err := w.SendClose(c.code, c.reason); err != nil {
				t.Fatal(err)
			}
			m := w.Receive()
			if m.Opcode != relaytest.OpClose || c.code != 0 && m.Code != c.code {
				t.Errorf("Close %d %q answered with opcode %d, code %d", c.code, c.reason, m.Opcode, m.Code)
			}
			if err := w.AwaitEOF(poll.Patience); err != nil {
				t.Errorf("after the closing handshake: %v", err)
			}
		}
	}
	f.AwaitHealth(t, "R334", func(h fixture.Health) bool { return h.Connections == 0 })
}

// TestGaugesFall: whatever way a connection ends, its state goes.
// Covers R334.
func TestGaugesFall(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	for name, leave := range map[string]func(*fixture.Socket) error{
		"FIN": func(w *fixture.Socket) error { return w.Close() }, "RST": func(w *fixture.Socket) error { return w.Reset() },
		"Close":          func(w *fixture.Socket) error { return w.SendClose(1000, "") },
		"half close":     func(w *fixture.Socket) error { return w.CloseWrite() },
		"protocol error": func(w *fixture.Socket) error { return w.SendFrame(relaytest.Frame{Opcode: 3}) },
	} {
		w := f.Socket(t, "")
		w.Subscribe(`{"type":"subscribe","id":1}`)
		w.Subscribe(`{"type":"subscribe","id":2}`)
		w.Subscribe(`{"type":"subscribe","id":2}`)
		w.Say(relaytest.Event{Session: "s"}.JSON())
		w.Barrier()
		if h := f.Health(t); h.Connections != 1 || h.Subscribers != 2 {
			t.Errorf("%+v, want one connection with two subscriptions (W21)", h)
		}
		if err := leave(w); err != nil {
			t.Fatal(err)
		}
		f.AwaitHealth(t, "R334 "+name, func(h fixture.Health) bool { return h.Connections == 0 && h.Subscribers == 0 })
		_ = w.Close()
	}
	probe := f.Socket(t, "")
	probe.Say(relaytest.Command("control.pause", "s").JSON())
	probe.Refused("no-route")
}
