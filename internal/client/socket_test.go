package client

import (
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"
)

// A connection that ends inside a message does not deliver the part that came.
func TestTruncatedMessage(t *testing.T) {
	for name, frames := range map[string]string{
		"after a header":    "\x81\x05",
		"inside a payload":  "\x81\x05he",
		"between fragments": "\x01\x02he",
		"between messages":  "",
		"inside compressed": "\xc1\x0b\x00\x05\x00\xfa\xffhe",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
				"Sec-WebSocket-Extensions: permessage-deflate\r\n"+
				"Sec-WebSocket-Accept: %s\r\n\r\n\x81\x05whole%s", base64.StdEncoding.EncodeToString(sum[:]), frames)
			_ = conn.Close()
		}))
		t.Cleanup(server.Close)
		options := &websocket.DialOptions{HTTPClient: server.Client(), CompressionMode: websocket.CompressionContextTakeover}
		conn, _, err := Dial(t.Context(), server.URL, options, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, text, err := conn.Read(t.Context()); err != nil || string(text) != "whole" {
			t.Errorf("%s: first message %q, %v", name, text, err)
		}
		if _, text, err := conn.Read(t.Context()); !errors.Is(SocketError(err), ErrEnded) {
			t.Errorf("%s: second message %q, %v", name, text, err)
		}
		_ = conn.CloseNow()
	}
}
