package adapter

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const maxReasonBytes = 256

// RefusedExports is the Tool of a Refusal that counts exports of telemetry.
const RefusedExports = "telemetry"

// Refusal counts the hooks of one tool that got one HTTP status.
type Refusal struct {
	Tool   string    `json:"tool"` // "unknown" if the adapter has no such tool
	Status int       `json:"status"`
	Count  int64     `json:"count"`
	Reason string    `json:"reason"` // of the last
	Last   time.Time `json:"last"`
}

// refusals counts refused hooks. The tools and statuses bound its size.
type refusals struct {
	mu sync.Mutex
	// guarded by mu
	list []Refusal
}

// watch counts the hooks and exports that next refuses, and logs the first of each
// kind.
func (f *refusals) watch(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tool, isHook := strings.CutPrefix(r.URL.Path, "/hooks/")
		response := &watchedResponse{ResponseWriter: w}
		next.ServeHTTP(response, r)
		isExport := strings.HasPrefix(r.URL.Path, "/v1/")
		if (!isHook && !isExport) || response.status < http.StatusBadRequest {
			return
		}
		what := "hook"
		if isExport {
			what, tool = "export", RefusedExports
		} else if hooks.Lookup(tool) == nil {
			tool = "unknown"
		}
		if f.add(tool, response.status, response.reason) == 1 {
			log.Warn(what+` refused; "sluice adapter status" counts further ones`, "tool", tool, "reason", response.reason)
		}
	})
}

// add returns how many refusals of this kind there now are.
func (f *refusals) add(tool string, status int, reason string) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.list, func(r Refusal) bool { return r.Tool == tool && r.Status == status })
	if i < 0 {
		i, f.list = len(f.list), append(f.list, Refusal{Tool: tool, Status: status})
	}
	r := &f.list[i]
	r.Count++
	r.Reason = reason
	r.Last = time.Now()
	return r.Count
}

func (f *refusals) all() []Refusal {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.list)
}

// watchedResponse records the final status, and the text of an error.
type watchedResponse struct {
	http.ResponseWriter
	status int
	reason string
}

func (w *watchedResponse) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *watchedResponse) Write(body []byte) (int, error) {
	if w.status >= http.StatusBadRequest {
		w.reason = cmp.Or(w.reason, termsafe.Printable(strings.TrimSpace(string(body)), maxReasonBytes))
	}
	return w.ResponseWriter.Write(body)
}

// Unwrap serves http.ResponseController.
func (w *watchedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
