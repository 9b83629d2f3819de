package aepserver_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// smallBudget stands for the 512 MiB of a relay.
const smallBudget = 100_000

// wantBusy wants the answer of R46 and no event ingested.
func wantBusy(w *aeptest.Wire, what string) {
	w.Rig.T.Helper()
	got := w.Text()
	if !strings.HasPrefix(got, "HTTP/1.1 503 ") || !strings.Contains(got, "\r\nRetry-After: 1\r\n") {
		w.Rig.T.Errorf("%s: %.300q, want 503 with Retry-After: 1", what, got)
	}
	if n := w.Rig.Config.Buffers.Events(); n != 0 {
		w.Rig.T.Errorf("R71: %s: %d events were ingested", what, n)
	}
}

func chunk(p string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(p), p) }

// TestBodyWithoutRoomIsAnswered503: a body that needs more memory than there is, in
// one line, in many, of one event or of many, is answered 503, and all is given
// back.
// Covers R46 and R71.
func TestBodyWithoutRoomIsAnswered503(t *testing.T) {
	const asJSON = "Content-Type: application/json"
	small := strings.Repeat(aeptest.Notice(1, 1000)+"\n", 100)
	large := aeptest.Notice(1, 150_000)
	pieces := func(p string) (all []string) {
		for ; len(p) > 4000; p = p[4000:] {
			all = append(all, p[:4000])
		}
		return append(all, p)
	}
	for name, in := range map[string][]string{
		"one long line":         pieces(aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(large))) + large),
		"one long line, at end": {aeptest.PostHead("Transfer-Encoding: chunked"), chunk(large[:90_000]), chunk(large[90_000:]) + "0\r\n\r\n"},
		"blank but long":        {aeptest.PostHead("Transfer-Encoding: chunked"), chunk(strings.Repeat(" ", 150_000)) + "0\r\n\r\n"},
		"many events":           pieces(aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(small))) + small),
		"many events at once":   {aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(small))) + small},
		"JSON": pieces(strings.Replace(aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(large))),
			"Content-Type: application/x-ndjson", asJSON, 1) + large),
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRig(t, smallBudget)
			w := r.Dial()
			for _, p := range in {
				w.Send(p)
				if n := r.Budget.UsedBytes(); n > smallBudget {
					t.Fatalf("%d bytes are held", n)
				}
			}
			wantBusy(w, name)
			if n := r.Budget.UsedBytes(); n != 0 {
				t.Errorf("%d bytes are still held", n)
			}
			r.Post(aeptest.Notice(1, 1000)) // what fits is served
		})
	}
}

// TestMemoryBoundIsOnAllConnectionsTogether: the bound is on all connections
// together, bodies and unfinished messages alike, and what one gives back another
// can have.
// Covers R46.
func TestMemoryBoundIsOnAllConnectionsTogether(t *testing.T) {
	r := aeptest.NewRig(t, smallBudget)
	line := aeptest.Notice(1, 18_000)
	body := fmt.Sprintf("Content-Length: %d", len(line))
	var open []*aeptest.Wire
	for range 3 {
		w := r.Dial()
		w.Send(aeptest.PostHead(body) + line[:18_000])
		open = append(open, w)
	}
	message := r.Socket()
	message.Send(aeptest.ClientFrame(relaytest.OpText, strings.Repeat(" ", 40_000))[:36_000])
	refused := r.Dial()
	refused.Send(aeptest.PostHead(body) + line[:18_000])
	wantBusy(refused, "a fourth body")
	for _, w := range open {
		if got := w.Text(); got != "" {
			t.Errorf("a body that was there before was answered %q", got)
		}
	}
	open[0].Reset()
	r.Run()
	again := r.Dial()
	again.Send(aeptest.PostHead(body) + line[:18_000])
	if got := again.Text(); got != "" {
		t.Errorf("with room again: %q", got)
	}
}

// TestMessageWithoutRoomClosesTheSocket: a message that needs more memory than
// there is closes 1013, with positions (R430), and disturbs no other socket.
// Covers R46.
func TestMessageWithoutRoomClosesTheSocket(t *testing.T) {
	for name, in := range map[string]string{
		"one frame": aeptest.ClientFrame(relaytest.OpText, strings.Repeat(" ", 200_000)),
		"fragments": strings.Repeat(string(relaytest.Frame{NotFinal: true, Payload: []byte(strings.Repeat(" ", 20_000))}.Bytes()), 6),
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRig(t, smallBudget)
			other, w := r.Socket(), r.Socket()
			r.Post(aeptest.Notice(5, 100))
			other.Frames()
			if name == "fragments" {
				w.Send(string(relaytest.Frame{Opcode: relaytest.OpText, NotFinal: true, Payload: []byte(" ")}.Bytes()))
			}
			w.Send(in[:110_000])
			got := w.Frames()
			if n := len(got); n != 3 || got[2] != "close 1013 backpressure" ||
				got[1] != `{"type":"closing","reason":"backpressure","delivered":[{"sub":"q","session":"s","epoch":0,"seq":5}],`+
					`"detail":"`+r.Worker.BudgetReason()+`"}` {
				t.Fatalf("frames %.400q, want an event, closing, Close 1013", got)
			}
			r.WantCounts("closed", 1, 1)
			if n := r.Budget.UsedBytes(); n > 4<<10 {
				t.Errorf("%d bytes are still held", n)
			}
			r.Pass(2*time.Second + aeptest.Tick)
			if !w.Gone() {
				t.Error("a peer that does not answer the Close stays")
			}
			event := aeptest.Notice(6, 100)
			r.Post(event)
			other.WantFrames("another socket", event)
		})
	}
}

// TestRequestsBehindAReplayAreBounded: behind a replay that its reader holds up 64
// requests wait, or 1 MiB of them; more closes the connection.
// Covers R49.
func TestRequestsBehindAReplayAreBounded(t *testing.T) {
	const next = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
	long := func(n int) string { // one request of n bytes
		return aeptest.PostHead(fmt.Sprintf("Content-Length: %d", n)) + strings.Repeat(" ", n-len(aeptest.PostHead("Content-Length: 1234567")))
	}
	for _, c := range []struct {
		name, in string
		ends     bool
	}{
		{"64 requests", strings.Repeat(next, 64), false},
		{"65 requests", strings.Repeat(next, 65), true},
		{"1 MiB", long(1 << 20), false},
		{"1 MiB and a byte", long(1<<20 + 1), true},
	} {
		r := aeptest.NewRig(t, 64<<20)
		r.Post(aeptest.Notice(0, 1000))
		w := r.Dial()
		w.Stall()
		w.Send("GET /stream?live=0&from=all HTTP/1.1\r\nHost: x\r\n\r\n")
		w.Send(c.in)
		if w.Gone() != c.ends {
			t.Errorf("%s: ended %v, want %v", c.name, w.Gone(), c.ends)
		}
		if c.ends {
			continue
		}
		w.Room(1 << 20)
		r.Run()
		got := w.Text()
		if n := strings.Count(got, `{"ok":true`); n != strings.Count(c.in, "GET /healthz") || !strings.Contains(got, ": replay-complete") {
			t.Errorf("%s: %d answers behind the replay", c.name, n)
		}
	}
}
