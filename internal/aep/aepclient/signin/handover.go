package signin

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// handover is a loopback listener that redirects one request to a secret address.
type handover struct {
	// Immutable after construction.
	address string // for the browser
	path    string // of address; random
	target  string
	self    netip.AddrPort
	user    int // who may follow the address; -1 for anyone
	server  *http.Server
	taken   chan struct{} // closed once the redirect is sent

	// Atomic.
	used atomic.Bool
}

// listen starts a handover. With checkUser it serves only this user's programs,
// where the system says whose a connection is.
func listen(target string, checkUser bool) (*handover, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("listen for the browser: %w", err)
	}
	h := &handover{path: "/" + rand.Text(), target: target, user: -1, taken: make(chan struct{})}
	h.self, h.address = netip.MustParseAddrPort(l.Addr().String()), "http://"+l.Addr().String()+h.path
	if checkUser {
		h.user = os.Geteuid()
	}
	h.server = &http.Server{Handler: h, ReadHeaderTimeout: askTimeout}
	go func() { _ = h.server.Serve(l) }() // it ends with close
	return h, nil
}

// ServeHTTP implements http.Handler.
func (h *handover) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case r.Method != http.MethodGet || subtle.ConstantTimeCompare([]byte(r.URL.Path), []byte(h.path)) != 1:
		http.NotFound(w, r)
	case !h.admits(r.RemoteAddr):
		http.Error(w, "This address signs in only the user who ran sluice open.", http.StatusForbidden)
	case h.used.Swap(true):
		http.Error(w, "This address works once. Run sluice open again.", http.StatusGone)
	default:
		w.Header().Set("Location", h.target)
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(http.StatusSeeOther)
		_ = http.NewResponseController(w).Flush() // before close ends the connection
		close(h.taken)
	}
}

// admits keeps out other users, who can read the address in the process list.
func (h *handover) admits(remote string) bool {
	if h.user < 0 {
		return true
	}
	peer, _ := netip.ParseAddrPort(remote) // an invalid one owns no socket
	owner, err := platform.SocketOwner(peer, h.self)
	return errors.Is(err, errors.ErrUnsupported) || (err == nil && owner == h.user)
}

// close lets a redirect finish, but does not wait for a browser's spare connections.
func (h *handover) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_, _ = h.server.Shutdown(ctx), h.server.Close()
}
