package aepserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// setTokens replaces the relay's tokens, as a reload does.
func (r *rig) setTokens(tokens ...string) {
	r.t.Helper()
	if err := r.Config.Auth.Set(tokens); err != nil {
		r.t.Fatal(err)
	}
	r.worker.EndRevoked()
	r.run()
}

// socketWith opens a WebSocket with a token and sends the texts. The answers
// are left unread.
func (r *rig) socketWith(token string, texts ...string) *wire {
	r.t.Helper()
	w := r.dial()
	w.send(relaytest.HandshakeRequest("x", "/socket?access_token="+token, relaytest.WSOptions{}))
	if got := w.text(); !strings.HasPrefix(got, "HTTP/1.1 101 ") {
		r.t.Fatalf("upgrade answered %q", got)
	}
	w.say(texts...)
	return w
}

func TestR40RevokedToken(t *testing.T) {
	r := newRig(t, 1<<20)
	r.setTokens("old", "kept")
	stream, keptStream := r.stream("access_token=old", "HTTP/1.1"), r.stream("access_token=kept", "HTTP/1.1")
	socket := r.socketWith("old", helloText, `{"type":"subscribe","id":"q"}`)
	beforeHello, keptSocket := r.socketWith("old"), r.socketWith("kept", helloText)
	socket.frames()
	post, body := r.dial(), notice(0, 0)
	post.send(postHead(fmt.Sprintf("Authorization: Bearer old\r\nContent-Length: %d", len(body))) + body[:10])

	r.setTokens("new", "kept", "kept")
	socket.say(notice(1, 0))
	post.send(body[10:])
	keptSocket.say(notice(2, 0))

	if got := stream.blocks(true); !slices.Equal(got, []string{": token-revoked\n\n", "end"}) {
		t.Errorf("revoked stream: %q", got)
	}
	for _, w := range []*wire{socket, beforeHello} {
		if got := w.frames(); len(got) != 3 || !strings.Contains(got[0], `"unauthorized"`) || got[2] != "close 1008 token-revoked" {
			t.Errorf("revoked socket: %q", got)
		}
	}
	if got := post.text(); !strings.HasPrefix(got, "HTTP/1.1 401 ") {
		t.Errorf("POST that outlived its token: %q", got)
	}
	if got := keptStream.blocks(true); len(got) != 1 || !strings.Contains(got[0], "id: s:0:2\n") {
		t.Errorf("stream of the kept token: %q, want only the event of the kept socket", got)
	}
	r.counts("after the reload", 1, 1)
}
