package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// stage imitates a relay, and sends its watchers the frames that a test gives it.
type stage struct {
	t           *testing.T
	watches     chan chan []string // of frames; closing one ends its connection
	cannotWatch atomic.Bool        // it answers like a relay from before watches
	ignored     atomic.Int64       // watches that it has answered so
}

// startStage connects a client to a new stage, and makes its iterator.
func (w *watcher) startStage(options object) *stage {
	s := &stage{t: w.t, watches: make(chan chan []string, 16)}
	server := startRecorder(w.t, func(response http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/socket" {
			s.serveSocket(response, r)
		} else {
			s.serveStream(response, r)
		}
	})
	members := object{"url": server.URL, "token": "token"}
	maps.Copy(members, options)
	w.do("connect", members)
	w.watch(nil)
	return s
}

func (s *stage) serveStream(w http.ResponseWriter, r *http.Request) {
	if s.cannotWatch.Load() || r.URL.Path != "/sessions" || r.URL.Query().Get("watch") != "1" {
		s.ignored.Add(1)
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, `{"sessions":[]}`)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	// A write to a client that has stopped reading must not outlast the test.
	stop := context.AfterFunc(s.t.Context(), func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Now()) })
	defer stop()
	send := func(text string) {
		_, _ = fmt.Fprint(w, text) // the test notices what is missing
		w.(http.Flusher).Flush()
	}
	send(": open\nretry: 3000\n\n")
	s.play(func(frames []string) { send("data: " + strings.Join(frames, "\n\ndata: ") + "\n\n") })
}

func (s *stage) serveSocket(w http.ResponseWriter, r *http.Request) {
	c, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer func() { _ = c.CloseNow() }()
	for {
		var frame struct {
			Type string
			T    json.RawMessage
		}
		_, text, err := c.Read(s.t.Context())
		if err != nil || json.Unmarshal(text, &frame) != nil {
			return
		}
		switch {
		case frame.Type == "hello":
			writeFrame(s.t, c, plainHello)
		case frame.Type == "ping":
			writeFrame(s.t, c, `{"type":"pong","t":`+cmp.Or(string(frame.T), "0")+`}`)
		case frame.Type == "watch" && !s.cannotWatch.Load():
			go func() {
				s.play(func(frames []string) {
					for _, text := range frames {
						writeFrame(s.t, c, text)
					}
				})
				_ = c.Close(websocket.StatusGoingAway, "")
			}()
		}
	}
}

// play offers a connection to the test, and sends its frames until the test ends it.
func (s *stage) play(send func(frames []string)) {
	script := make(chan []string, 16)
	s.watches <- script
	for {
		select {
		case frames, isOpen := <-script:
			if !isOpen {
				return
			}
			send(frames)
		case <-s.t.Context().Done():
			return
		}
	}
}

// accept returns the next watch. A stream gets each list of frames in one write.
func (s *stage) accept() chan<- []string {
	s.t.Helper()
	poll.Until(s.t, "the client watches", func() bool { return len(s.watches) > 0 })
	return <-s.watches
}

const (
	snapshot    = `{"type":"snapshot","now":"2026-01-02T03:04:05.000Z","may":["observe"]}`
	snapshotEnd = `{"type":"snapshot.end"}`

	lostConnection = "the connection to the relay is lost"
)

func rowFrame(session, state string) string {
	return fmt.Sprintf(`{"type":"row","session":%q,"state":%q}`, session, state)
}

func removal(session string) string {
	return fmt.Sprintf(`{"type":"row.removed","session":%q}`, session)
}
