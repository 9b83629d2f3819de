package publish

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// answering returns the URL of a relay that answers the copies of the command c with
// the refusals in turn, and then accepts it.
func answering(t *testing.T, refusals ...string) string {
	answers := make(chan string, len(refusals)+1)
	for _, answer := range append(refusals, `{"type":"control.accepted","session":"s","cause":"c"}`) {
		answers <- answer
	}
	close(answers)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.CloseNow()
		for reply := `{"type":"hello","version":"0.1"}`; ; {
			_, text, err := conn.Read(r.Context())
			if bytes.Contains(text, []byte(`"id":"c"`)) {
				reply = <-answers
			}
			if err != nil || conn.Write(r.Context(), websocket.MessageText, []byte(reply)) != nil {
				return
			}
			reply = `{"type":"subscribed","id":"ack"}`
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestCommandOutlastsAFailover(t *testing.T) {
	address := answering(t, `{"type":"error","code":"unavailable","cause":"c","detail":"a node is silent"}`,
		`{"type":"error","code":"unconfirmed","cause":"c"}`)
	var notices string
	o := Order{Type: TypePause, Session: "s", ID: "c", Window: patience, Notice: func(text string) { notices += text }}
	res, err := Command(t.Context(), relayAt(t, address, testToken), o)
	if err != nil || res.Decision != Accepted || !strings.Contains(notices, "a node is silent") {
		t.Errorf("%+v, %v, notices %q", res, err, notices)
	}
}
