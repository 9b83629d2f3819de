package aepserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R40.
func TestRevokedToken(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.SetTokens("old", "kept")
	stream, keptStream := r.Stream("access_token=old", "HTTP/1.1"), r.Stream("access_token=kept", "HTTP/1.1")
	socket := r.SocketWith("old", aeptest.HelloText, `{"type":"subscribe","id":"q"}`)
	beforeHello, keptSocket := r.SocketWith("old"), r.SocketWith("kept", aeptest.HelloText)
	socket.Frames()
	post, body := r.Dial(), aeptest.Notice(0, 0)
	post.Send(aeptest.PostHead(fmt.Sprintf("Authorization: Bearer old\r\nContent-Length: %d", len(body))) + body[:10])

	r.SetTokens("new", "kept", "kept")
	socket.Say(aeptest.Notice(1, 0))
	post.Send(body[10:])
	keptSocket.Say(aeptest.Notice(2, 0))

	if got := stream.Blocks(true); !slices.Equal(got, []string{": token-revoked\n\n", "end"}) {
		t.Errorf("revoked stream: %q", got)
	}
	for _, w := range []*aeptest.Wire{socket, beforeHello} {
		if got := w.Frames(); len(got) != 3 || !strings.Contains(got[0], `"unauthorized"`) || got[2] != "close 1008 token-revoked" {
			t.Errorf("revoked socket: %q", got)
		}
	}
	if got := post.Text(); !strings.HasPrefix(got, "HTTP/1.1 401 ") {
		t.Errorf("POST that outlived its token: %q", got)
	}
	if got := keptStream.Blocks(true); len(got) != 1 || !strings.Contains(got[0], "id: s:0:2\n") {
		t.Errorf("stream of the kept token: %q, want only the event of the kept socket", got)
	}
	r.WantCounts("after the reload", 1, 1)
}
