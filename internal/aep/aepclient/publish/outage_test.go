package publish

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

// inTurn returns a relay whose requests go to the handlers in turn, and then all to the last.
func inTurn(t *testing.T, handlers ...http.HandlerFunc) *client.Relay {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(requests.Add(1)), len(handlers))-1](w, r)
	}))
	t.Cleanup(server.Close)
	return relayAt(t, server.URL, "")
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
}

// accepting takes all events, by either transport.
func accepting(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		w.WriteHeader(http.StatusAccepted)
		return
	}
	relay := &scripted{script: func(string, int) string { return "" }, repeats: map[string]int{}}
	relay.ServeHTTP(w, r)
}

// unconfirming confirms nothing. On a socket it sends a hello and the frames, and at the first
// ping closes with the code, unless that is 0.
func unconfirming(code websocket.StatusCode, frames ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
			return
		}
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.CloseNow()
		for _, frame := range append([]string{`{"type":"hello"}`}, frames...) {
			_ = conn.Write(r.Context(), websocket.MessageText, []byte(frame))
		}
		for err == nil {
			var text []byte
			_, text, err = conn.Read(r.Context())
			if code != 0 && parseMessage(text).Type == "ping" {
				_ = conn.Close(code, "")
			}
		}
	}
}

// failuresOf publishes two events without a back-off, and checks how many are accepted.
func failuresOf(t *testing.T, relay *client.Relay, o Options, accepted int64) (failures []error) {
	t.Helper()
	o.BatchLines = 1
	o.Wait = func(_ context.Context, failure error) error {
		failures = append(failures, failure)
		return nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stats, err := Run(ctx, relay, joined(events("s", 0, 2)...), o)
	if err != nil || stats.Events != accepted || len(failures) == 0 {
		t.Fatalf("%+v, %v, after %v", stats, err, failures)
	}
	return failures
}

// Covers R3321.
func TestSilentConnectionsAreReplacedWithGrowingPatience(t *testing.T) {
	t.Parallel()
	for _, socket := range []*Socket{nil, {}} {
		const first = 50 * time.Millisecond
		silent, begun := unconfirming(0), time.Now()
		failuresOf(t, inTurn(t, silent, silent, silent, accepting), Options{Socket: socket, Patience: &Patience{first: first}}, 2)
		if took := time.Since(begun); took < (1+2+4)*first {
			t.Errorf("three attempts took only %v", took)
		}
	}
}

// Covers R3321.
func TestASlowUploadIsResentOnlyOnce(t *testing.T) {
	t.Parallel()
	const first = 50 * time.Millisecond
	tunnel := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_ = client.Pause(r.Context(), 10*first)
		accepting(w, r)
	}
	o := Options{Patience: &Patience{first: first}}
	p := &poster{sender: &sender{relay: inTurn(t, tunnel), o: o}}
	body := make([]byte, 1<<20)
	_, _ = p.attempt(t.Context(), body, 1) // it looks like a dead connection
	if a, err := p.attempt(t.Context(), body, 1); err != nil || a.verdict != taken {
		t.Errorf("the resend gets %+v, %v", a, err)
	}
}

// Covers R3322.
func TestClockJumpReplacesTheConnection(t *testing.T) {
	t.Parallel()
	for _, socket := range []*Socket{nil, {}} {
		relay := inTurn(t, unconfirming(0), accepting)
		var offset atomic.Int64
		relay.ClockOffset = func() time.Duration { return time.Duration(offset.Swap(int64(time.Hour))) }
		failures := failuresOf(t, relay, Options{Socket: socket, Patience: &Patience{first: time.Hour}}, 2)
		if !errors.Is(failures[0], client.ErrClockJump) {
			t.Error(failures)
		}
	}
}

// Covers R3322 and R3323.
func TestRestartBehindAProxyIsAnOutage(t *testing.T) {
	page, rotated := respond(http.StatusOK, "<html>Maintenance"), respond(http.StatusUnauthorized, `{"error":"unauthorized"}`)
	failuresOf(t, inTurn(t, accepting, page, rotated, accepting).WithTokenFile("missing"), Options{}, 2)

	stopping := unconfirming(websocket.StatusGoingAway, `{"type":"closing","retry_ms":7000}`)
	failures := failuresOf(t, inTurn(t, stopping, page, rotated, accepting).WithTokenFile("missing"), Options{Socket: &Socket{}}, 2)
	if wait := client.AskedWait(failures[0]); wait != 7*time.Second {
		t.Errorf("asked to wait %v", wait)
	}
}

// Covers R3325.
func TestOnlyRepeatedClosesRefuseALargeEvent(t *testing.T) {
	tooBig, o := unconfirming(websocket.StatusMessageTooBig), Options{Socket: &Socket{}}
	failuresOf(t, inTurn(t, tooBig, tooBig, accepting), o, 2)
	// The first connection may have both events in flight.
	failuresOf(t, inTurn(t, tooBig, tooBig, tooBig, tooBig, accepting), o, 1)
}

// Covers R2420.
func TestTemporaryMemberBeatsTheWords(t *testing.T) {
	for refusal, want := range map[string]int64{
		overSize + `,"temporary":true`:        1,
		overGrantRate + `,"temporary":false`:  0,
		`"code":"ambiguous","temporary":true`: 0,
	} {
		relay := &scripted{script: func(id string, repeats int) string {
			if id == "hello" || repeats > 0 {
				return ""
			}
			return refusal
		}}
		if stats, err := relay.run(t, Options{}, events("s", 0, 1)...); err != nil || stats.Events != want {
			t.Errorf("%s: %+v, %v", refusal, stats, err)
		}
	}
}
