package client

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A long response comes as one HTTP chunk, and 16 KiB of it take 8 s. So a longer read
// outlasts both the silence that a stream may keep, and the timeout (R4095, R4096).
func TestALongMessageCrossesASlowLink(t *testing.T) {
	long := strings.Repeat("x", 200_000)
	event := fmt.Sprintf("id: 1\ndata: {\"id\":%q}\n\n", long)
	f := func(name, mediaType, encoding, body string, read func(*testing.T, *Client) error) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := Connect(Options{URL: "http://relay", Token: "token", Timeout: 12 * time.Second, OnProblem: func(err error) { t.Error(err) }})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close(t.Context())
				defer time.AfterFunc(10*time.Minute, func() { _ = c.Close(t.Context()) }).Stop()
				header := fmt.Sprintf("Content-Type: %s\r\nContent-Encoding: %s\r\nSluice-Heartbeat-Ms: 5000", mediaType, encoding)
				response := fmt.Sprintf("HTTP/1.1 200 OK\r\n%s\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", header, len(body), body)
				c.relay.transport.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
				c.relay.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
					here, there := net.Pipe()
					go answerSlowly(t.Context(), there, []byte(response))
					return here, nil
				}
				if err := read(t, c); err != nil {
					t.Error(err)
				}
			})
		})
	}
	follow := func(t *testing.T, c *Client) error {
		for _, err := range c.Follow(t.Context(), FollowOptions{}) {
			return err
		}
		return errClosed
	}
	const opening = "id: 0\n\n"
	f("follow", eventStream, "", opening+event, follow)
	f("gzip", eventStream, "gzip", stored(opening, event), follow)
	rows := fmt.Sprintf("data: {\"type\":\"snapshot\"}\n\ndata: {\"type\":\"row\",\"session\":%q}\n\ndata: {\"type\":\"snapshot.end\"}\n\n", long)
	f("watch", eventStream, "", rows, func(t *testing.T, c *Client) error {
		for _, err := range c.Watch(t.Context(), WatchOptions{}) {
			return err
		}
		return errClosed
	})
	f("sessions", "application/json", "", fmt.Sprintf(`{"cursor":"1","sessions":[%q]}`, long), func(t *testing.T, c *Client) error {
		_, err := c.Sessions(t.Context(), SessionsOptions{})
		return err
	})
}

// answerSlowly sends a response at 2,000 bytes a second.
func answerSlowly(ctx context.Context, conn net.Conn, response []byte) {
	defer conn.Close()
	_, _ = http.ReadRequest(bufio.NewReader(conn)) // the client notices a failure
	for packet := range slices.Chunk(response, 1000) {
		if _, err := conn.Write(packet); err != nil || !sleep(ctx, time.Second/2) {
			return
		}
	}
}

// stored returns texts in gzip, as if they could not be compressed.
func stored(texts ...string) string {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.NoCompression)
	for _, text := range texts {
		_, _ = fmt.Fprint(w, text)
		_ = w.Flush()
	}
	return packed.String()
}
