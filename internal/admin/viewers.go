package admin

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/admin/webui"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	// Together, these leave a quarter of the connections to scrapers and probes
	// (ADMIN-5).
	maxAPIRequests = maxConns / 2
	maxKeptViewers = maxConns / 4

	// maxSharedTables bounds the fleets whose tables are kept at once.
	maxSharedTables = 64
)

var errAPIBusy = fmt.Errorf("more than %d operator requests are in progress (fixed limit)", maxAPIRequests)

// limited refuses a request if maxAPIRequests are in progress. Making it wait
// would occupy a connection.
func (s *Server) limited(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case s.apiRequests <- struct{}{}:
			defer func() { <-s.apiRequests }()
			next(w, r)
		default:
			writeUnavailable(w, errAPIBusy)
		}
	}
}

// mustClose reports whether a request comes from a viewer whose connection the
// listener cannot afford to keep open.
func (s *Server) mustClose(r *http.Request) bool {
	path := r.URL.Path
	viewer := strings.HasPrefix(path, apiPrefix) || strings.HasPrefix(path, assetsPrefix) || webui.Wanted(r)
	return viewer && s.gate.open.Load() > maxKeptViewers
}

// sharedTables gives the viewers of a fleet one result, so that the loops' work
// does not grow with their number. Any goroutine.
type sharedTables struct {
	mu      sync.Mutex
	byFleet map[string]*sharedResult
}

type sharedResult struct {
	done   chan struct{} // closed when the rest is set
	tables adminapi.Tables
	err    error
}

// get returns the result of a call of load that is in progress or ended less
// than keep ago, and otherwise calls load.
func (s *sharedTables) get(fleet string, keep time.Duration, load func() (adminapi.Tables, error)) (adminapi.Tables, error) {
	result, first := s.result(fleet)
	if first {
		defer close(result.done)
		defer time.AfterFunc(keep, func() { s.expire(fleet, result) })
		result.tables, result.err = load()
	} else {
		<-result.done
	}
	return result.tables, result.err
}

func (s *sharedTables) result(fleet string) (result *sharedResult, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if result = s.byFleet[fleet]; result != nil {
		return result, false
	}
	if s.byFleet == nil || len(s.byFleet) >= maxSharedTables {
		s.byFleet = map[string]*sharedResult{}
	}
	result = &sharedResult{done: make(chan struct{})}
	s.byFleet[fleet] = result
	return result, true
}

// expire forgets result, but not a newer one that has replaced it.
func (s *sharedTables) expire(fleet string, result *sharedResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byFleet[fleet] == result {
		delete(s.byFleet, fleet)
	}
}

// forget makes the next get for a fleet load again.
func (s *sharedTables) forget(fleet string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byFleet, fleet)
}
