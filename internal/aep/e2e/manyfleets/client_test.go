package manyfleets

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// client uses one token at one node. It never retries or reconnects, so that no
// refusal or disconnect can hide.
type client struct {
	tb          testing.TB
	addr, token string
}

func (c client) request(method, target, body string) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nAEP-Version: 0.1\r\n"+
		"Content-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s",
		method, target, c.addr, c.token, len(body), body)
}

func (c client) dial() *relaytest.Conn {
	conn, err := relaytest.Dial(c.addr)
	fixture.NoError(c.tb, err)
	c.tb.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (c client) do(method, target, body string) *relaytest.Response {
	c.tb.Helper()
	response, err := relaytest.Do(c.addr, method, c.request(method, target, body), poll.Patience)
	fixture.NoError(c.tb, err)
	return response
}

// want returns the body of a response that must have a status.
func (c client) want(status int, method, target, body string) string {
	c.tb.Helper()
	response := c.do(method, target, body)
	if response.Status != status {
		c.tb.Fatalf("%s %s: %d %s, want %d", method, target, response.Status, response.Body, status)
	}
	return string(response.Body)
}

func (c client) get(target string) string {
	c.tb.Helper()
	return c.want(http.StatusOK, http.MethodGet, target, "")
}

// publish sends one event, whose ID and session have this name.
func (c client) publish(name string, status int) {
	c.tb.Helper()
	c.want(status, http.MethodPost, "/events", relaytest.Event{ID: name, Session: name}.JSON())
}

func (c client) stored() string {
	c.tb.Helper()
	return c.get("/stream?cursor=start&live=0")
}

func (c client) follow(query string) *relaytest.Stream {
	c.tb.Helper()
	stream, err := relaytest.OpenStream(c.addr, "/stream?"+query, relaytest.StreamOptions{Token: c.token})
	fixture.NoError(c.tb, err)
	c.tb.Cleanup(func() { _ = stream.Close() })
	if stream.Response.Status != http.StatusOK {
		c.tb.Fatalf("follow: %d %s", stream.Response.Status, stream.Response.Body)
	}
	return stream
}

// nextEvent skips comments. It returns the notice of a gap like an event.
func nextEvent(stream *relaytest.Stream) (relaytest.Block, error) {
	deadline := time.Now().Add(poll.Patience)
	for {
		block, err := stream.Next(time.Until(deadline))
		if err != nil || block.IsEvent() {
			return block, err
		}
	}
}

// expect returns an error unless the stream's next event has this ID.
func expect(stream *relaytest.Stream, id string) error {
	block, err := nextEvent(stream)
	if err != nil {
		return fmt.Errorf("waiting for %s: %w", id, err)
	}
	event, err := relaytest.ParseEnvelope(block.Data)
	if err != nil || event.IDString() != id {
		return fmt.Errorf("got %q, want the event %s", block.Raw, id)
	}
	return nil
}
