package follow

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Not every relay ends a replay with a comment.
func TestCleanEndOfAReplay(t *testing.T) {
	const event = `data: {"id":"a","source":"x","session":"s","seq":0}` + "\n\n"
	for body, want := range map[string]error{
		"":                            nil,
		event:                         nil,
		"retry: 1000\n\n" + event:     nil,
		": open x\n\n" + event:        ErrGaveUp,
		event + ": shutting-down\n\n": ErrGaveUp,
		event + `data: {"id":`:        ErrGaveUp,
		"retry: 1000\n\n":             ErrGaveUp,
		"retry: 1000\n: full\n\n":     ErrGaveUp,
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, body)
		}))
		err := startFollow(t, Options{Relay: at(t, s.Listener.Addr().String()), Once: true}, newCollector()).wait(t)
		if !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", body, err, want)
		}
		s.Close()
	}
}

// A relay treats the headers of EventSource specially: Last-Event-ID resumes all
// sessions, and Cache-Control turns a refusal into an empty stream.
func TestSendsNoEventSourceHeaders(t *testing.T) {
	s := startScript(t, func(n int64, b *block, r *http.Request) {
		if r.Header.Get("Last-Event-ID")+r.Header.Get("Cache-Control") != "" {
			t.Errorf("header %v", r.Header)
		}
		if b.event(fmt.Sprint(n), "s", uint64(n)); n > 1 {
			b.hold()
		}
	}, nil)
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, s.addr())}, c)
	c.awaitEvents(t, 2)
	if err := r.end(t); err != nil {
		t.Error(err)
	}
}

// R169: a relay reports a session that it does not know at every resume.
func TestUnknownSessionIsReportedOnce(t *testing.T) {
	s := startScript(t, nil, func(_ int64, b *block, _ *http.Request) { b.say(": replay-exhausted s 0:1") })
	o := Options{Relay: at(t, s.addr()), State: filepath.Join(t.TempDir(), "state"), From: []aep.Position{{Session: "s"}}}
	got := slices.Concat(once(t, o), once(t, o), once(t, o))
	if want := []string{`# the relay does not know session "s": any events from 0:1 on are gone`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
