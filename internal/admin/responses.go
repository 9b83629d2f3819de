package admin

import (
	"maps"
	"net/http"
	"strconv"
	"sync"

	"github.com/sluice-relay/sluice/internal/surface/report"
)

// OtherRoute stands for unknown paths and for requests without a readable head.
const OtherRoute = "other"

// Response is a kind of HTTP response. Its names come from fixed sets (ADMIN-3).
type Response struct {
	Surface, Route string
	Status         int
}

func addResponses(m *report.Metrics, counts map[Response]int64) {
	for r, n := range counts {
		m.Counter("sluice_http_responses_total", "HTTP responses, counted when they start: a stream as 200, a WebSocket as 101.", n,
			"surface", r.Surface, "route", r.Route, "status", strconv.Itoa(r.Status))
	}
}

// responseCounts counts the responses of the admin listener. Any goroutine.
type responseCounts struct {
	mu     sync.Mutex
	counts map[Response]int64
}

func (c *responseCounts) add(route string, status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[Response{"admin", route, status}]++
}

func (c *responseCounts) clone() map[Response]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.counts)
}

// serveCounted is ServeHTTP that also counts the response.
func (s *Server) serveCounted(w http.ResponseWriter, r *http.Request) {
	counting := &countingWriter{ResponseWriter: w, counts: &s.metrics.responses, route: OtherRoute}
	if _, ok := s.pages[r.URL.Path]; ok {
		counting.route = r.URL.Path
	}
	s.ServeHTTP(counting, r)
	counting.count(http.StatusOK) // if the handler wrote nothing
}

// countingWriter counts a response once, before the client can see it.
type countingWriter struct {
	http.ResponseWriter
	counts  *responseCounts
	route   string
	counted bool
}

func (w *countingWriter) count(status int) {
	if !w.counted {
		w.counted = true
		w.counts.add(w.route, status)
	}
}

// WriteHeader implements http.ResponseWriter.
func (w *countingWriter) WriteHeader(status int) {
	w.count(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *countingWriter) Write(p []byte) (int, error) {
	w.count(http.StatusOK)
	return w.ResponseWriter.Write(p)
}

// Unwrap lets profiles extend their deadline through http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
