package pushtest

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// Service implements http.Handler. Any goroutine.
type Service struct {
	Host   string // host:port
	CAFile string // has its certificate, if it listens

	tb testing.TB

	mu      sync.Mutex
	devices map[string]*Device // by path
}

// New returns a service that does not listen, and whose endpoints are at host.
func New(tb testing.TB, host string) *Service {
	return &Service{Host: host, tb: tb, devices: map[string]*Device{}}
}

// Start returns a service that listens with TLS until the test ends.
func Start(tb testing.TB) *Service {
	s := New(tb, "")
	server := httptest.NewTLSServer(s)
	tb.Cleanup(server.Close)
	s.Host, s.CAFile = server.Listener.Addr().String(), filepath.Join(tb.TempDir(), "push.pem")
	if err := os.WriteFile(s.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		tb.Fatal(err)
	}
	return s
}

// Settings adds to a relay's settings those with which it can send to s, and returns them.
func (s *Service) Settings(env map[string]string) map[string]string {
	env["SLUICE_PUSH_HOSTS"], env["SLUICE_CA_FILE"] = s.Host, s.CAFile
	return env
}

// Subscribe makes a browser's keys and endpoint.
func (s *Service) Subscribe() *Device {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := fmt.Sprint("/secret-endpoint/", len(s.devices))
	s.devices[path] = newDevice(s.tb, "https://"+s.Host, path)
	return s.devices[path]
}

// ServeHTTP fails the test for a request that a real service or browser would refuse.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	d := s.devices[r.URL.Path]
	s.mu.Unlock()
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil:
	case d == nil || r.Method != http.MethodPost:
		s.tb.Errorf("the push service got %s %s", r.Method, r.URL)
		http.NotFound(w, r)
	default:
		d.receive(w, r, body)
	}
}
