package client

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
)

func TestLeavingALoopEndsItsStreamAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := Connect(Options{URL: "http://127.0.0.1", Token: "token"})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		here, there := net.Pipe()
		defer there.Close()
		c.relay.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return here, nil }
		ended := make(chan bool, 1)
		go func() {
			_, _ = http.ReadRequest(bufio.NewReader(there))
			_, _ = io.WriteString(there, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Type: text/event-stream\r\n\r\n"+
				"1f\r\nid: 0\n\nid: 1\ndata: {\"id\":\"a\"}\n\n\r\n")
			_, _ = io.Copy(io.Discard, there)
			ended <- true
		}()
		for _, err := range c.Follow(t.Context(), FollowOptions{}) {
			synctest.Wait()
			if err != nil || len(ended) > 0 {
				t.Fatalf("the stream has ended within the loop: %v", err)
			}
			break
		}
		synctest.Wait()
		if len(ended) == 0 {
			t.Error("the stream outlasts the loop")
		}
	})
}
