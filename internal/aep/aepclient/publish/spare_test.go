package publish

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

// exchange is a number of frames that a relay reads, and what it then writes.
type exchange struct {
	reads   int
	replies []string
}

// serveExchanges starts a relay that answers its first refusals handshakes with 429, and plays
// the exchanges on the others. It returns how many handshakes there have been, and how each socket has ended.
func serveExchanges(t *testing.T, refusals int32, exchanges ...exchange) (*client.Relay, *atomic.Int32, <-chan error) {
	handshakes, ends := new(atomic.Int32), make(chan error, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if handshakes.Add(1) <= refusals {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer func() { _ = conn.CloseNow() }()
		for _, e := range exchanges {
			for range e.reads {
				_, _, _ = conn.Read(t.Context()) // the last read fails too
			}
			for _, reply := range e.replies {
				_ = conn.Write(t.Context(), websocket.MessageText, []byte(reply))
			}
		}
		_, _, err = conn.Read(t.Context())
		ends <- err
	}))
	t.Cleanup(server.Close)
	relay, err := client.New(server.URL, "")
	if err != nil {
		t.Fatal(err)
	}
	return relay, handshakes, ends
}

// Covers R4250.
func TestRosterTakesOneRoundTripAfterTheUpgrade(t *testing.T) {
	relay, _, ends := serveExchanges(t, 0, exchange{2, []string{`{"type":"hello"}`, `{"type":"roster","entries":[{"session":"s"}]}`}})
	if roster, err := Roster(t.Context(), relay); err != nil || len(roster) != 1 {
		t.Fatalf("roster %v, error %v", roster, err)
	}
	if end := <-ends; websocket.CloseStatus(end) != -1 {
		t.Errorf("the client has begun a closing handshake: %v", end)
	}
}

// Covers R4251.
func TestCommandSubscribesWithItsHello(t *testing.T) {
	relay, _, _ := serveExchanges(
		t, 0,
		exchange{2, []string{`{"type":"hello"}`, `{"type":"subscribed","id":"ack"}`}},
		exchange{1, []string{`{"type":"control.accepted","session":"s","cause":"c"}`}},
	)
	if r, err := Command(t.Context(), relay, Order{Type: TypePause, Session: "s", ID: "c"}); err != nil || r.Decision != Accepted {
		t.Errorf("%v, error %v", r.Decision, err)
	}
}

// Covers R4251 and R4252.
func TestCommandReplacesASpareInSilence(t *testing.T) {
	for name, c := range map[string]struct {
		refusals, handshakes int32
		isClosed             bool
	}{
		"open":    {handshakes: 1},
		"refused": {refusals: 1, handshakes: 2},
		"closed":  {isClosed: true, handshakes: 2},
	} {
		relay, handshakes, _ := serveExchanges(
			t, c.refusals,
			exchange{1, []string{`{"type":"hello"}`}},
			exchange{1, []string{`{"type":"subscribed","id":"ack"}`}},
			exchange{1, []string{`{"type":"control.accepted","session":"s","cause":"c"}`}},
		)
		spare := OpenSpare(t.Context(), relay, "a")
		_, _ = spare.dialing.Wait()
		if c.isClosed {
			spare.Close()
		}
		order := Order{Type: TypePause, Session: "s", ID: "c", Spare: spare, Notice: func(text string) { t.Errorf("%s: %s", name, text) }}
		r, err := Command(t.Context(), relay, order)
		spare.Close()
		if err != nil || r.Decision != Accepted || handshakes.Load() != c.handshakes {
			t.Errorf("%s: %v, error %v, %d handshakes", name, r.Decision, err, handshakes.Load())
		}
	}
}
