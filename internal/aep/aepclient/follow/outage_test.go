package follow

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R3321, R3322 and R3323.
func TestStreamOutlastsWhatPasses(t *testing.T) {
	var offset atomic.Int64
	s := startScript(t, func(n int64, b *block, r *http.Request) {
		if r.URL.Query().Has(aep.Heartbeat) {
			t.Error("asked for a heartbeat that the relay has not announced")
		}
		switch n {
		case 1: // silence
			b.Header().Set(aep.HeartbeatHeader, "10")
			b.say(": open x")
			b.hold()
		case 2:
			http.Error(b, "<html>Maintenance", http.StatusOK)
		case 3:
			http.Error(b, `{"error":"unauthorized"}`, http.StatusUnauthorized)
		case 4: // sleep
			b.say(": open x")
			offset.Store(int64(time.Hour))
			b.hold()
		default:
			b.event("a", "s", 0)
			b.hold()
		}
	}, nil)
	relay, c := at(t, s.addr()).WithTokenFile("missing"), newCollector()
	relay.ClockOffset = func() time.Duration { return time.Duration(offset.Load()) }
	r := startFollow(t, Options{Relay: relay}, c)
	c.awaitID(t, "a")
	if err := r.end(t); err != nil {
		t.Error(err)
	}
}

// Covers R3321, R3322 and R4725.
func TestSocketOutlastsWhatPasses(t *testing.T) {
	connections := [][]string{
		{`{"type":"closing","retry_ms":90000}`, `{"type":"error","code":"limit-exceeded","temporary":true}`},
		{`{"type":"error","code":"hello-required","temporary":false}`},
		{`{"type":"hello","capabilities":{"experimental":{"heartbeat_ms":10}}}`},
		{relaytest.Event{ID: "a", Session: "s"}.JSON()},
	}
	var count atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.CloseNow()
		for _, text := range connections[count.Add(1)-1] {
			err = conn.Write(r.Context(), websocket.MessageText, []byte(text))
		}
		for err == nil {
			_, _, err = conn.Read(r.Context())
		}
	}))
	defer s.Close()
	var pauses []time.Duration
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, s.Listener.Addr().String()), Socket: true, pause: func(_ context.Context, d time.Duration) error {
		pauses = append(pauses, d)
		return nil
	}}, c)
	c.awaitID(t, "a")
	if err := r.end(t); err != nil || pauses[0] < 90*time.Second || pauses[1] > time.Minute {
		t.Errorf("%v, pauses %v", err, pauses)
	}
}

// Covers R3323.
func TestPageInPlaceOfDiscoveryKeepsTheCursor(t *testing.T) {
	var discoveries atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case r.URL.Path == "/stream":
			if !query.Has("cursor") || !query.Has(aep.Heartbeat) {
				t.Errorf("asked for %s", r.URL)
			}
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprintf(w, "id: c\ndata: %s\n\n", relaytest.Event{ID: fmt.Sprint(discoveries.Load()), Session: "s"}.JSON())
		case discoveries.Add(1) == 2:
			fmt.Fprint(w, "<html>Maintenance")
		default:
			fmt.Fprint(w, `{"capabilities":{"experimental":{"cursor":true,"release":true}}}`)
		}
	}))
	defer s.Close()
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, s.Listener.Addr().String())}, c)
	c.awaitID(t, "3")
	if err := r.end(t); err != nil {
		t.Error(err)
	}
}
