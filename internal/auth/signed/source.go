package signed

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const (
	refreshInterval = 5 * time.Minute
	retryInterval   = 10 * time.Second // after a failure, or for an unknown signature
	fileInterval    = 2 * time.Second
	fetchTimeout    = 5 * time.Second
	maxKeySetBytes  = 1 << 20
	maxRedirects    = 3
)

// origin says where keys come from.
type origin struct {
	location string
	kind     originKind
}

type originKind uint8

const (
	fromFile      originKind = iota
	fromAddress              // of a key set
	fromDiscovery            // the location is the issuer's name
)

// source loads and holds the keys of one origin.
type source struct {
	// Immutable once in use.
	origin
	roots *x509.CertPool // that sign the address's certificate; nil for the system's

	state atomic.Pointer[keyState] // never nil

	mu sync.Mutex
	// Guarded by mu.
	began    time.Time     // of the latest fetch
	fetching chan struct{} // closed when the fetch ends; nil without one
	reported *keyState     // by poll
}

// keyState is the outcome of the latest fetch. Immutable.
type keyState struct {
	loaded           // by the latest successful one
	at     time.Time // zero before the first
	err    error
}

// newSource reads a file at once, but does not contact an address.
func newSource(location, dir string) (*source, error) {
	if strings.Contains(location, "://") {
		return newRemoteSource(origin{location, fromAddress})
	}
	if !filepath.IsAbs(location) {
		location = filepath.Join(dir, location)
	}
	s := &source{origin: origin{location, fromFile}}
	first, err := s.load()
	s.state.Store(&keyState{loaded: first})
	s.reported = &keyState{loaded: loaded{keys: first.keys}} // only skipped keys are news
	return s, err
}

func newRemoteSource(o origin) (*source, error) {
	s := &source{origin: o, reported: &keyState{}}
	s.state.Store(s.reported)
	u, err := url.Parse(o.location)
	if err != nil {
		return nil, errors.New("not a valid address")
	}
	return s, checkAddress(u)
}

func checkAddress(u *url.URL) error {
	addr, _ := netip.ParseAddr(u.Hostname())
	local := addr.IsLoopback() || u.Hostname() == "localhost"
	if (u.Scheme == "https" && u.Host != "") || (u.Scheme == "http" && local) {
		return nil
	}
	return errors.New("the address must start with https://, or with http:// on loopback")
}

// refresh starts a fetch unless one began less than interval ago. It returns a
// channel that closes when the fetch in progress ends, or nil without one.
func (s *source) refresh(now time.Time, interval time.Duration) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetching == nil && now.Sub(s.began) >= interval {
		s.began, s.fetching = now, make(chan struct{})
		go s.fetch(now)
	}
	return s.fetching
}

func (s *source) fetch(now time.Time) {
	keys, err := s.load()
	if err != nil {
		keys = s.state.Load().loaded
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Store(&keyState{keys, now, err})
	close(s.fetching)
	s.fetching = nil
}

func (s *source) load() (loaded, error) {
	text, err := s.read()
	if err != nil {
		return loaded{}, err
	}
	return parseKeys(text)
}

func (s *source) read() ([]byte, error) {
	if s.kind == fromFile {
		return readFile(s.location)
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), fetchTimeout,
		fmt.Errorf("no response within %v (fixed limit)", fetchTimeout))
	defer cancel()
	if s.kind == fromAddress {
		return s.download(ctx, s.location)
	}
	address, err := s.discover(ctx)
	if err != nil {
		return nil, fmt.Errorf("OpenID discovery: %w", err)
	}
	return s.download(ctx, address)
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%q is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(f)
}

func readAndClose(r io.ReadCloser) ([]byte, error) {
	defer func() { _ = r.Close() }() // only read from
	text, err := io.ReadAll(io.LimitReader(r, maxKeySetBytes+1))
	if len(text) > maxKeySetBytes {
		return nil, fmt.Errorf("the document is larger than %d bytes (fixed limit)", maxKeySetBytes)
	}
	return text, err
}

func checkRedirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects (fixed limit)", maxRedirects)
	}
	if req.URL.Scheme != "https" && via[0].URL.Scheme == "https" {
		return errors.New("redirected to an address without TLS")
	}
	return checkAddress(req.URL)
}

func (s *source) download(ctx context.Context, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	t := transport.UseProxy(&http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: s.roots}, ForceAttemptHTTP2: true, DisableKeepAlives: true,
	})
	defer t.CloseIdleConnections() // also ends a stalled handshake
	res, err := (&http.Client{Transport: t, CheckRedirect: checkRedirect}).Do(req)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return nil, fmt.Errorf("%w; name a private authority with --ca-file or SLUICE_CA_FILE", errors.Unwrap(err))
	}
	if err != nil {
		return nil, errors.Unwrap(err) // without the address, which may hold a secret
	}
	if res.StatusCode != http.StatusOK {
		_ = res.Body.Close()
		return nil, fmt.Errorf("the server answered with status %d", res.StatusCode)
	}
	return readAndClose(res.Body)
}

// poll starts a fetch if one is due. It reports whether the keys or the success
// of fetching them changed since the previous call.
func (s *source) poll(now time.Time) (state *keyState, changed bool) {
	state = s.state.Load()
	switch {
	case s.kind == fromFile:
		s.refresh(now, fileInterval)
	case state.err != nil:
		s.refresh(now, retryInterval)
	default:
		s.refresh(now, refreshInterval)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.reported
	s.reported = state
	same := slices.EqualFunc(old.keys, state.keys, func(a, b key) bool { return a.thumbprint == b.thumbprint })
	isFirst := s.isUnfetched(old) && !s.isUnfetched(state)
	return state, isFirst || !same || !slices.Equal(old.skipped, state.skipped) || (old.err == nil) != (state.err == nil)
}
