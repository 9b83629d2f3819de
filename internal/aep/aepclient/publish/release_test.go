package publish

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R3324.
func TestEndedSessionsAreReleased(t *testing.T) {
	const types = "session.ended control.accepted session.started control.accepted"
	var lines []string
	for i, typ := range strings.Fields(types) {
		lines = append(lines, relaytest.Event{Type: typ, Session: "s", Seq: uint64(i)}.JSON())
	}
	f := func(announced, wanted bool, want string) {
		t.Helper()
		received := make(chan string, 1)
		relay := inTurn(t, func(w http.ResponseWriter, r *http.Request) { received <- typesReceived(w, r, announced) })
		o := Options{Socket: &Socket{Release: func(string) bool { return wanted }}}
		if _, err := Run(t.Context(), relay, joined(lines...), o); err != nil {
			t.Fatal(err)
		}
		if got := <-received; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(true, true, "session.ended release control.accepted release session.started control.accepted")
	f(false, true, types)
	f(true, false, types)
}

// typesReceived serves a socket, and returns the types of its messages for the session s.
func typesReceived(w http.ResponseWriter, r *http.Request, releases bool) string {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return err.Error()
	}
	defer conn.CloseNow()
	err = conn.Write(r.Context(), websocket.MessageText, fmt.Appendf(nil, `{"type":"hello","capabilities":{"experimental":{"release":%t}}}`, releases))
	var types []string
	for err == nil {
		var text []byte
		_, text, err = conn.Read(r.Context())
		if m := parseMessage(text); m.Type == "ping" {
			err = conn.Write(r.Context(), websocket.MessageText, appendPong(nil, m.T))
		} else if m.Session == "s" {
			types = append(types, m.Type)
		}
	}
	return strings.Join(types, " ")
}
