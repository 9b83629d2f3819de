package statefaults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// node is one run of a relay, as a client sees it.
type node struct {
	*process.Relay
	t       *testing.T
	program string
	log     relaytest.LogBuffer
}

func token(fleet string) string { return fleet + "-0123456789abcdef0123456789abcdef" }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) request(fleet, method, target, contentType, body string) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nAEP-Version: 0.1\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
		method, target, n.Addr, token(fleet), contentType, len(body), body)
}

// do sends a request that must succeed.
func (n *node) do(fleet, method, target, contentType, body string) *relaytest.Response {
	n.t.Helper()
	res, err := relaytest.Do(n.Addr, method, n.request(fleet, method, target, contentType, body), poll.Patience)
	must(n.t, err)
	if res.Status/100 != 2 {
		n.t.Fatalf("%s %s: %d %s", method, target, res.Status, res.Body)
	}
	return res
}

func (n *node) open(fleet, target, lastEventID string) *relaytest.Stream {
	n.t.Helper()
	s, err := relaytest.OpenStream(n.Addr, target, relaytest.StreamOptions{Token: token(fleet), LastEventID: lastEventID})
	must(n.t, err)
	if s.Response.Status != 200 {
		n.t.Fatalf("GET %s: %d %s", target, s.Response.Status, s.Response.Body)
	}
	return s
}

// replay is what a stream with live=0 has delivered.
type replay struct {
	events map[string][]relaytest.Block // by session
	gap    bool
	lastID string
}

func (n *node) replay(fleet, query, lastEventID string) replay {
	n.t.Helper()
	s := n.open(fleet, "/stream?live=0"+query, lastEventID)
	defer s.Close()
	r := replay{events: map[string][]relaytest.Block{}}
	for {
		b, err := s.Next(poll.Patience)
		if errors.Is(err, io.EOF) {
			return r
		}
		must(n.t, err)
		if b.HasID {
			r.lastID = b.ID
		}
		if b.Event == "gap" || strings.Contains(b.Raw, "replay-exhausted") {
			r.gap = true
		} else if b.IsEvent() {
			e, err := relaytest.ParseEnvelope(b.Data)
			must(n.t, err)
			if e.Session != fillerSession {
				r.events[e.Session] = append(r.events[e.Session], b)
			}
		}
	}
}

// catchUp waits until the node has read the whole log (R803).
func (n *node) catchUp() { n.replay(fillerFleet, "", "") }

// listed returns the rows of /sessions?since=, without the crowd.
func (n *node) listed(fleet string) (rows []row) {
	for target := "/sessions?since=1d"; ; {
		var page struct {
			Sessions []row
			Next     string
		}
		must(n.t, json.Unmarshal(n.do(fleet, "GET", target, "text/plain", "").Body, &page))
		rows = append(rows, slices.DeleteFunc(page.Sessions, func(r row) bool { return r.Agent == "crowd" })...)
		if page.Next == "" {
			return rows
		}
		target = "/sessions?since=1d&page=" + page.Next
	}
}

// watched returns the rows of a watch's snapshot.
func (n *node) watched(fleet string) (rows []row) {
	s := n.open(fleet, "/sessions?watch=1", "")
	defer s.Close()
	for {
		b, err := s.Next(poll.Patience)
		must(n.t, err)
		if !b.IsEvent() {
			continue
		}
		var frame struct {
			Type string
			row
		}
		must(n.t, json.Unmarshal([]byte(b.Data), &frame))
		switch frame.Type {
		case "snapshot":
			rows = nil
		case "row":
			if frame.Session != fillerSession {
				rows = append(rows, frame.row)
			}
		case "snapshot.end":
			return rows
		}
	}
}

// readWholeLog reports whether the node has warned that it has no usable checkpoint.
func (n *node) readWholeLog() bool {
	return strings.Contains(n.log.String(), "reading the whole history")
}

// awaitLine waits until the node has logged a text this many times.
func (n *node) awaitLine(text string, times int) {
	n.t.Helper()
	poll.Until(n.t, "the line "+text, func() bool { return strings.Count(n.log.String(), text) >= times })
}
