package publish

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// What a relay of version 1.1.0 says, as members of an error frame.
const (
	overAddressRate = `"code":"limit-exceeded","detail":"too many events from this address: ` +
		`the limit is 5 per second (SLUICE_INGEST_RATE) after a burst of 10 (SLUICE_INGEST_BURST)"`
	overGrantRate = `"code":"limit-exceeded","detail":"too many events for this grant: the limit is 5 per second (events_per_second)"`
	overQueue     = `"code":"limit-exceeded","detail":"more than 1024 commands and roster requests are waiting for other nodes (fixed limit)"`
	overSize      = `"code":"limit-exceeded","detail":"the command for another node is larger than 1024 bytes"`
	unavailable   = `"code":"unavailable","detail":"a node is silent"`
	invalid       = `"code":"invalid-event","detail":"no time"`
)

// hangUp, as the answer of a script, closes the connection.
const hangUp = "hang up"

// scripted is a relay on a WebSocket. Its script gets the id of an event, or "hello",
// and how often that has come before. It returns "" to accept it, or the members of
// an error frame.
type scripted struct {
	script func(id string, repeats int) string

	mu       sync.Mutex
	repeats  map[string]int
	accepted []string
}

// run publishes lines to the relay.
func (s *scripted) run(t *testing.T, o Options, lines ...string) (Stats, error) {
	s.repeats = map[string]int{}
	server := httptest.NewServer(s)
	defer server.Close()
	o.Socket = &Socket{}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return Run(ctx, relayAt(t, server.URL, ""), joined(lines...), o)
}

func (s *scripted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer conn.CloseNow()
	for {
		_, text, err := conn.Read(r.Context())
		if err != nil {
			return
		}
		reply := s.answer(text)
		if reply == hangUp {
			_ = conn.Close(websocket.StatusGoingAway, "")
			return
		}
		if reply != "" {
			_ = conn.Write(r.Context(), websocket.MessageText, []byte(reply)) // the next read fails too
		}
	}
}

func (s *scripted) answer(text []byte) string {
	var m struct{ Type, ID string }
	_ = json.Unmarshal(text, &m) // the client sends only JSON
	switch m.Type {
	case "ping":
		return strings.Replace(string(text), "ping", "pong", 1)
	case "hello":
		m.ID = m.Type
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal := s.script(m.ID, s.repeats[m.ID])
	s.repeats[m.ID]++
	switch {
	case refusal == hangUp:
		return hangUp
	case refusal != "":
		return fmt.Sprintf(`{"type":"error","cause":%q,%s}`, m.ID, refusal)
	case m.Type == "hello":
		return `{"type":"hello"}`
	}
	s.accepted = append(s.accepted, m.ID)
	return ""
}

// kept returns the ids of the accepted events, in the order of their arrival.
func (s *scripted) kept() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.accepted)
}

// idsOf returns the ids that events gives to the session s.
func idsOf(from, to int) (ids []string) {
	for i := from; i < to; i++ {
		ids = append(ids, fmt.Sprint("s-", i))
	}
	return ids
}

// R2420, R2421, PUBLISH-4.
func TestTemporaryRefusalsAreResent(t *testing.T) {
	for _, refusal := range []string{overAddressRate, overGrantRate, overQueue, unavailable} {
		relay := &scripted{script: func(id string, repeats int) string {
			switch {
			case id == "s-9" && repeats < 2, id == "s-35" && repeats < 1:
				return refusal
			case id == "s-10":
				return invalid
			}
			return ""
		}}
		var l log
		o := l.options()
		o.Settled = func(line int64) {
			if id := fmt.Sprint("s-", line-1); id != "s-10" && !slices.Contains(relay.kept(), id) {
				t.Errorf("%s: %s is settled before it is accepted", refusal, id)
			}
		}
		stats, err := relay.run(t, o, events("s", 0, 40)...)
		if err != nil || stats.Events != 39 || stats.Refused != 1 || !slices.Equal(l.lines(), []int64{11}) {
			t.Errorf("%s: %+v, refused %+v: %v", refusal, stats, l.refusals, err)
		}
		kept := relay.kept()
		resent := kept[max(slices.Index(kept, "s-9"), 0):]
		if !slices.Equal(kept[:9], idsOf(0, 9)) || !slices.Equal(resent[1:], idsOf(11, 40)) {
			t.Errorf("%s: the relay has accepted %q", refusal, kept)
		}
		if len(l.notices) != 1 || !strings.Contains(l.notices[0], "more slowly") {
			t.Errorf("%s: notices %q", refusal, l.notices)
		}
	}
}

// R2420.
func TestPermanentLimitsAreRefusals(t *testing.T) {
	for _, refusal := range []string{overSize, `"code":"limit-exceeded"`} {
		relay := &scripted{script: func(id string, _ int) string {
			return map[string]string{"s-1": refusal}[id]
		}}
		var l log
		stats, err := relay.run(t, l.options(), events("s", 0, 3)...)
		if err != nil || stats.Events != 2 || !slices.Equal(l.lines(), []int64{2}) {
			t.Errorf("%s: %+v, refused %+v: %v", refusal, stats, l.refusals, err)
		}
	}
}

// R2420.
func TestTimeoutEndsTheResending(t *testing.T) {
	relay := &scripted{script: func(id string, _ int) string {
		return map[string]string{"s-1": overAddressRate}[id]
	}}
	stats, err := relay.run(t, Options{Timeout: 100 * time.Millisecond}, events("s", 0, 3)...)
	if !errors.Is(err, ErrGaveUp) || !strings.Contains(err.Error(), "SLUICE_INGEST_RATE") || stats.Events != 1 || stats.Refused != 0 {
		t.Errorf("%+v: %v", stats, err)
	}
}

// R2420.
func TestHelloIsRepeatedWhileTheRelayIsUnavailable(t *testing.T) {
	relay := &scripted{script: func(id string, repeats int) string {
		if id == "hello" && repeats == 0 {
			return unavailable
		}
		return ""
	}}
	stats, err := relay.run(t, Options{}, events("s", 0, 3)...)
	if err != nil || stats.Events != 3 {
		t.Errorf("%+v: %v", stats, err)
	}
}

// Covers R4725.
func TestALateHelloIsRepeated(t *testing.T) {
	const late = `"code":"hello-required","detail":"the first message must be hello"`
	refusals := []string{late, late + `,"temporary":false`} // of 1.2.0 and of 1.3.0
	relay := &scripted{script: func(id string, repeats int) string {
		if id == "hello" && repeats < len(refusals) {
			return refusals[repeats]
		}
		return ""
	}}
	stats, err := relay.run(t, Options{}, events("s", 0, 3)...)
	if err != nil || stats.Events != 3 {
		t.Errorf("%+v: %v", stats, err)
	}
}

// R2421: the event that renews a claim does not overtake unconfirmed ones.
func TestReconnectingKeepsTheOrder(t *testing.T) {
	relay := &scripted{script: func(id string, repeats int) string {
		if id == "s-9" && repeats == 0 {
			return hangUp
		}
		return ""
	}}
	stats, err := relay.run(t, Options{}, events("s", 0, 40)...)
	var firsts []string
	for _, id := range relay.kept() {
		if !slices.Contains(firsts, id) {
			firsts = append(firsts, id)
		}
	}
	if err != nil || stats.Events != 40 || !slices.Equal(firsts, idsOf(0, 40)) {
		t.Errorf("%+v, accepted %q: %v", stats, relay.kept(), err)
	}
}

// R2422: a caller that starts anew after each failure must not lose its progress.
func TestPartsOfABatchAreSettled(t *testing.T) {
	relay := &scripted{script: func(id string, _ int) string {
		return map[string]string{"s-30": hangUp}[id]
	}}
	var settled int64
	o := Options{
		Settled: func(line int64) { settled = line },
		Wait:    func(_ context.Context, failure error) error { return failure },
	}
	stats, err := relay.run(t, o, events("s", 0, 40)...)
	if err == nil || settled == 0 || settled > 30 || settled != stats.Events {
		t.Errorf("%+v, settled up to line %d: %v", stats, settled, err)
	}
}

// R2423: others on the same address never leave more than a part of the allowance.
func TestRequestsShrinkToTheAllowance(t *testing.T) {
	var mu sync.Mutex
	var accepted []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the comparison
		if bytes.Count(body, []byte("\n")) > 3 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		accepted = append(accepted, strings.Fields(string(body))...)
		w.WriteHeader(http.StatusAccepted)
	}))
	defer server.Close()
	tries := 0
	o := Options{Wait: func(_ context.Context, failure error) error {
		tries++
		if tries > 100 {
			return failure
		}
		return nil
	}}
	lines := events("s", 0, 20)
	stats, err := Run(t.Context(), relayAt(t, server.URL, ""), joined(lines...), o)
	mu.Lock()
	defer mu.Unlock()
	if err != nil || stats.Events != 20 || !slices.Equal(accepted, lines) {
		t.Errorf("%+v, %d accepted: %v", stats, len(accepted), err)
	}
}
