package publish

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

func TestCommandOutlastsAFailover(t *testing.T) {
	answers := make(chan string, 3)
	answers <- `{"type":"error","code":"unavailable","cause":"c","detail":"a node is silent"}`
	answers <- `{"type":"error","code":"unconfirmed","cause":"c"}`
	answers <- `{"type":"control.accepted","session":"s","cause":"c"}`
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
	defer server.Close()
	var notices string
	o := Order{Type: TypePause, Session: "s", ID: "c", Window: patience, Notice: func(text string) { notices += text }}
	res, err := Command(t.Context(), relayAt(t, server.URL, testToken), o)
	if err != nil || res.Decision != Accepted || !strings.Contains(notices, "a node is silent") {
		t.Errorf("%+v, %v, notices %q", res, err, notices)
	}
}
