package doctor

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// checkPublish sends an event of its own session and waits for it on a stream
// and on a WebSocket.
func (d *doctor) checkPublish(ctx context.Context) finding {
	if !d.Publish {
		return skip("pass --publish to send a test event")
	}
	ctx, cancel := context.WithTimeout(ctx, 4*d.Timeout+aep.MaxDelay) // for the whole check
	defer cancel()
	id := strings.ToLower(rand.Text()[:12])
	session := "sluice-doctor-" + id
	if d.noObserve {
		return d.postEvent(ctx, testEvent(id, session, time.Now()))
	}
	filter := `{"session":"` + session + `"}`
	s, err := d.openStream(ctx, url.Values{"filter": {filter}, "delay": {"0"}}, nil)
	if err != nil {
		return fail("GET /stream: "+err.Error(), "see the stream check")
	}
	defer s.stop()
	if s.status != http.StatusOK {
		return fail("GET /stream: "+s.summary(), adviceStatus(&s.answer))
	}
	w, err := d.openSocket(ctx)
	if err == nil {
		defer w.stop()
		if err = w.send(ctx, `{"type":"subscribe","id":1,"delay":"0","filter":`+filter+`}`); err == nil {
			_, err = w.next(time.Now().Add(d.Timeout), "subscribed")
		}
	}
	if err != nil {
		w = nil // checkSocket reports this
	}
	var keptSocket *keptConnection
	if w != nil {
		keptSocket = d.room.keep(w.stop)
	}
	keptStream := d.room.keep(s.stop)
	begin := time.Now()
	if f := d.postEvent(ctx, testEvent(id, session, begin)); f.verdict != OK || keptStream.closed() {
		return f
	}
	if keptSocket.closed() {
		w = nil
	}
	return d.awaitEvent(begin, id, s, w)
}

// postEvent checks that the relay accepts an event.
func (d *doctor) postEvent(ctx context.Context, event []byte) finding {
	a, err := d.post(ctx, event)
	switch {
	case err != nil:
		return fail("POST /events: "+err.Error(), "see the logs of the relay and the reverse proxy")
	case a.tokenRefusal() != "":
		return fail("POST /events: "+a.tokenRefusal(), "use a token that may publish any event, or leave out --publish")
	case a.status != http.StatusAccepted:
		return fail("POST /events: "+a.summary(), advicePost(a))
	}
	return ok("the event was accepted; its delivery was not checked")
}

// awaitEvent waits for the event on the stream and the WebSocket. A minimum
// delay, which the stream announces first, does not count against the relay.
func (d *doctor) awaitEvent(begin time.Time, id string, s *stream, w *socket) finding {
	deadline := begin.Add(d.Timeout)
	isEvent := func(i streamItem) bool { return !i.comment && strings.Contains(i.text, id) }
	item, err := s.next(deadline, func(i streamItem) bool { return isEvent(i) || i.delay() > 0 })
	delay := item.delay()
	if delay > 0 {
		deadline = deadline.Add(delay)
		item, err = s.next(deadline, isEvent)
	}
	switch {
	case errors.Is(err, errTimeout):
		return fail(fmt.Sprintf("the event was accepted but did not arrive on the stream in %v", d.Timeout+delay), adviceBuffering)
	case err != nil:
		return fail("the event was accepted but did not arrive on the stream: "+err.Error(), adviceBuffering)
	}
	onStream := item.at.Sub(begin)
	if w == nil {
		return warn(fmt.Sprintf("on the stream after %v; there is no WebSocket", onStream.Round(10*time.Microsecond)), "see the websocket check")
	}
	f, err := w.next(deadline, "progress.status")
	if err != nil {
		return fail("the event arrived on the stream but not on the WebSocket: "+err.Error(), "a proxy buffers messages: see the proxy's settings for WebSockets")
	}
	onSocket := f.at.Sub(begin)
	seen := fmt.Sprintf("on the stream after %v, on the WebSocket after %v", onStream.Round(10*time.Microsecond), onSocket.Round(10*time.Microsecond))
	if delay > 0 {
		seen += fmt.Sprintf(", with a minimum delay of %v", delay)
	}
	if max(onStream, onSocket) > d.slow+delay {
		return warn(seen, "the relay is busy, the network is slow, or a proxy holds events back for a while")
	}
	return ok("%s", seen)
}

// post publishes one event.
func (d *doctor) post(ctx context.Context, event []byte) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	request, err := d.Relay.ForPublishing().Request(ctx, http.MethodPost, "/events", nil, bytes.NewReader(event))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	return d.do(request)
}

// testEvent returns a self-describing event of the lowest severity, in a unique
// session.
func testEvent(id, session string, now time.Time) []byte {
	event, err := json.Marshal(map[string]any{
		"aep": "0.1", "id": "sluice-doctor-" + id, "type": "progress.status", "time": now.UTC().Format(time.RFC3339Nano),
		"source": "aep://sluice-doctor", "agent": "sluice-doctor", "session": session, "seq": 0, "severity": "debug",
		"capture": "redacted", "data": map[string]string{"message": "a test by sluice doctor", "phase": "test"},
	})
	if err != nil {
		panic("doctor: " + err.Error()) // the types are ours and cannot fail
	}
	return event
}

func advicePost(a *answer) string {
	switch a.status {
	case http.StatusRequestEntityTooLarge:
		return "the reverse proxy refuses even small bodies: with nginx, set client_max_body_size 0; the relay has its own limit"
	case http.StatusUpgradeRequired:
		return "the header AEP-Version does not reach the relay: let the reverse proxy pass it on"
	case http.StatusMethodNotAllowed:
		return "the reverse proxy blocks POST"
	}
	return adviceStatus(a)
}
