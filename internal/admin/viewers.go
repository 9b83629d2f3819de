package admin

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/sluice-relay/sluice/internal/admin/webui"
)

const (
	// Together, these leave a quarter of the connections to scrapers and probes
	// (ADMIN-5).
	maxAPIRequests = maxConns / 2
	maxKeptViewers = maxConns / 4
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
	return viewer && s.listener.open.Load() > maxKeptViewers
}
