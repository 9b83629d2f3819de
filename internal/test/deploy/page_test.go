package deploy

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// page controls testdata/page.mjs in a browser. Its origin is not that of any
// relay. Parallel tests may share it.
type page struct {
	commands chan pageCommand

	mu      sync.Mutex
	reports [][]pageReport // unread, by command ID; guarded by mu
}

// pageCommand and pageReport are Command and Report of testdata/page.mjs.
type (
	pageCommand struct {
		ID      int               `json:"id"`
		Action  string            `json:"action"`
		URL     string            `json:"url"`
		Headers map[string]string `json:"headers,omitempty"`
	}
	pageReport struct {
		ID, Status              int
		Kind, Data, LastEventID string
	}
)

func openPage(t *testing.T) *page {
	t.Helper()
	p := &page{commands: make(chan pageCommand)}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServer(http.Dir("testdata")))
	mux.HandleFunc("POST /commands", func(w http.ResponseWriter, _ *http.Request) {
		select {
		case c := <-p.commands:
			_ = json.NewEncoder(w).Encode(c) // a lost command shows as a missing report
		case <-t.Context().Done():
		}
	})
	mux.HandleFunc("POST /reports", func(_ http.ResponseWriter, r *http.Request) {
		var report pageReport
		if json.NewDecoder(r.Body).Decode(&report) != nil {
			return // the browser was killed while it posted
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.reports[report.ID] = append(p.reports[report.ID], report)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	nodetest.OpenPage(t, strings.Replace(server.URL, "127.0.0.1", "dashboard.example", 1)+"/page.html")
	return p
}

func (p *page) newID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reports = append(p.reports, nil)
	return len(p.reports) - 1
}

func (p *page) send(t *testing.T, c pageCommand) {
	t.Helper()
	select {
	case p.commands <- c:
	case <-time.After(2 * patience): // includes the start of the browser
		t.Fatal("the page takes no command")
	}
}

// take removes the oldest unread report of a command, if there is one.
func (p *page) take(id int) (r pageReport, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.reports[id]) == 0 {
		return r, false
	}
	r, p.reports[id] = p.reports[id][0], p.reports[id][1:]
	return r, true
}

// call runs a command and returns its first report.
func (p *page) call(t *testing.T, c pageCommand) (r pageReport) {
	t.Helper()
	c.ID = p.newID()
	p.send(t, c)
	poll.Until(t, "the result of "+c.Action, func() (ok bool) { r, ok = p.take(c.ID); return ok })
	return r
}

// wantFetch checks that the page can read a response with this status and text.
func (p *page) wantFetch(t *testing.T, url string, headers map[string]string, status int, text string) {
	t.Helper()
	r := p.call(t, pageCommand{Action: "fetch", URL: url, Headers: headers})
	if r.Status != status || !strings.Contains(r.Data, text) {
		t.Errorf("fetch %.100s with %v: %+v, want %d and %q", url, headers, r, status, text)
	}
}

// eventSource is an EventSource in a page.
type eventSource struct {
	t    *testing.T
	page *page
	id   int
}

// listen opens an EventSource until the test ends.
func (p *page) listen(t *testing.T, url string) *eventSource {
	t.Helper()
	s := &eventSource{t, p, p.newID()}
	p.send(t, pageCommand{ID: s.id, Action: "listen", URL: url})
	t.Cleanup(func() { p.send(t, pageCommand{ID: s.id, Action: "close"}) })
	return s
}

// next returns the next report other than "retrying", which must be of this
// kind. If kind is "retrying", it returns the next report.
func (s *eventSource) next(kind string) (r pageReport) {
	s.t.Helper()
	poll.Until(s.t, "EventSource to report "+kind, func() (ok bool) {
		r, ok = s.page.take(s.id)
		return ok && (r.Kind == kind || r.Kind != "retrying")
	})
	if r.Kind != kind {
		s.t.Fatalf("EventSource reports %+v, want %s", r, kind)
	}
	return r
}

// wantEvents checks that these events come next, in this order.
func (s *eventSource) wantEvents(events ...string) {
	s.t.Helper()
	for _, want := range events {
		if got := s.next(eventType).Data; got != want {
			s.t.Fatalf("EventSource got %s, want %s", got, want)
		}
	}
}

// eventType is the type of test events, and so their name in a stream.
const eventType = "progress.status"

func event(session string, seq uint64) string {
	return relaytest.Event{Session: session, Seq: seq}.JSON()
}
