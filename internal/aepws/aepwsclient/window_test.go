package aepwsclient

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// publishSimulated publishes lines of about so many bytes to a script, on a simulated clock and
// over a fast pipe without buffers.
func publishSimulated(t *testing.T, lines, lineBytes int, live func(w *wire)) {
	t.Helper()
	o := PublishOptions{Peer: at(t, "http://relay")}
	o.Refused = func(line int64, reason string) { t.Errorf("line %d: %s", line, reason) }
	o.Notice = func(n Notice) { t.Fatal(n) }
	defer relaytest.ServeSlowly(o.Relay.HTTP.Transport, 1e9, func(rw http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(rw, r, &websocket.AcceptOptions{Subprotocols: []string{aepws.Subprotocol}})
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = conn.CloseNow() }()
		conn.SetReadLimit(-1)
		w := &wire{Conn: conn, tb: t, r: r, a: aepws.NewAuthor("test", aepws.NewIDs())}
		w.ready(aepws.Capabilities{})
		live(w)
	})()
	line := fmt.Sprintf(`{"type":"a.b","payload":{"x":%q}}`+"\n", strings.Repeat("x", lineBytes-200))
	stats, err := Publish(t.Context(), strings.NewReader(strings.Repeat(line, lines)), o)
	if err != nil || stats.Acknowledged != int64(lines) {
		t.Errorf("%+v, %v", stats, err)
	}
}

// Covers R4293.
func TestTheWindowFitsTheLink(t *testing.T) {
	f := func(name string, lines int, perLine time.Duration, least, most int64) {
		synctest.Test(t, func(t *testing.T) {
			var inFlight, peak atomic.Int64
			publishSimulated(t, lines, 500, func(w *wire) {
				type answer struct {
					heard
					due time.Time
				}
				answers := make(chan answer, lines)
				defer close(answers)
				go func() {
					for a := range answers {
						time.Sleep(max(time.Until(a.due), perLine))
						inFlight.Add(-1)
						w.acknowledge(a.heard)
					}
				}()
				w.events(func(h heard) {
					peak.Store(max(peak.Load(), inFlight.Add(1)))
					answers <- answer{h, time.Now().Add(150 * time.Millisecond)}
				})
			})
			if n := peak.Load(); n < least || n > most {
				t.Errorf("%s: %d lines in flight, want %d to %d", name, n, least, most)
			}
		})
	}
	f("far", 4500, 0, 2000, 4500)
	f("slow", 600, 8*time.Millisecond, 100, 200)
}

// Covers R4293.
func TestTheWindowBoundsMemory(t *testing.T) {
	p := &publisher{out: make([]*pendingLine, windowLines-1), bytes: windowBytes - 100}
	now := time.Now()
	p.window.Record(1, 10*windowBytes, now, now)
	if !p.room(100) || p.room(101) {
		t.Error("the bytes are not bounded")
	}
	p.out = append(p.out, nil)
	if p.room(1) {
		t.Error("the lines are not bounded")
	}
	p.out = nil
	if !p.room(2 * windowBytes) {
		t.Error("an empty window has no room for a long line")
	}
}

// A relay that reads nothing while its answers are unread must not block the publisher.
func TestAWindowOfAnswersFitsTheInbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newInbox(windowLines)
		answer := message{text: make([]byte, answerBytes)}
		for range windowLines {
			if err := b.put(t.Context(), answer); err != nil { // or the bubble reports a deadlock
				t.Fatal(err)
			}
		}
	})
}

// Lines that are there together share a write, and none waits for the rest of a later one.
func TestLinesShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer func() { _ = w.Close() }()
		groups := make(chan []line)
		go readLines(t.Context(), r, groups)
		go func() { _, _ = io.WriteString(w, inputOf(groupLines+20)+`{"type":`) }()
		if n := len(<-groups); n != groupLines {
			t.Fatalf("the first group has %d lines", n)
		}
		p := &publisher{s: &connection{}, ids: map[string]bool{}, filler: filler{source: "test", ids: aepws.NewIDs()}}
		p.window = transport.NewWindow[struct{}](1)
		p.acceptGroup(<-groups, true)
		if n := len(p.launch()); n != 20 {
			t.Errorf("%d lines in the write", n)
		}
	})
}
