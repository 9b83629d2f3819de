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

func TestCloseEndsAStreamAtOnceButDrainsOtherResponses(t *testing.T) {
	for mediaType, wantEnded := range map[string]bool{"text/event-stream": true, "application/json": false} {
		synctest.Test(t, func(t *testing.T) {
			relay, _ := New("http://127.0.0.1", "")
			here, there := net.Pipe()
			defer there.Close()
			relay.HTTP.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) { return here, nil }
			ended := make(chan bool, 1)
			go func() {
				_, _ = http.ReadRequest(bufio.NewReader(there))
				_, _ = io.WriteString(there, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Type: "+mediaType+"\r\n\r\n")
				_, _ = io.Copy(io.Discard, there)
				ended <- true
			}()
			req, _ := relay.Request(t.Context(), http.MethodGet, "/", nil, nil)
			resp, err := relay.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			_ = resp.Body.Close()
			synctest.Wait()
			if got := len(ended) > 0; got != wantEnded {
				t.Errorf("%s: the connection has ended: %v", mediaType, got)
			}
		})
	}
}
