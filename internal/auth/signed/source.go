package signed

import (
	"context"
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
)

const (
	refreshInterval = 5 * time.Minute
	retryInterval   = 10 * time.Second // after a failure, or for an unknown key
	fileInterval    = 2 * time.Second
	fetchTimeout    = 5 * time.Second
	maxKeySetBytes  = 1 << 20
	maxRedirects    = 3
)

// source is the file or address that an issuer's keys come from.
type source struct {
	// Immutable.
	location string
	remote   bool

	state atomic.Pointer[keyState] // never nil

	mu sync.Mutex
	// Guarded by mu.
	began    time.Time     // of the latest fetch
	fetching chan struct{} // closed when the fetch ends; nil without one
	reported *keyState     // by Issuer.Poll
}

// keyState is the outcome of the latest fetch. Immutable.
type keyState struct {
	keys []key     // of the latest successful one
	at   time.Time // zero before the first
	err  error
}

// newSource reads a file at once, but does not contact an address.
func newSource(location, dir string) (*source, error) {
	s := &source{location: location, remote: strings.Contains(location, "://"), reported: &keyState{}}
	s.state.Store(s.reported)
	if s.remote {
		u, err := url.Parse(location)
		if err != nil {
			return nil, errors.New("not a valid address")
		}
		return s, checkAddress(u)
	}
	if !filepath.IsAbs(location) {
		s.location = filepath.Join(dir, location)
	}
	var err error
	s.reported.keys, err = s.load()
	return s, err
}

func checkAddress(u *url.URL) error {
	addr, _ := netip.ParseAddr(u.Hostname())
	local := addr.IsLoopback() || u.Hostname() == "localhost"
	if u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && local {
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
		keys = s.state.Load().keys
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Store(&keyState{keys, now, err})
	close(s.fetching)
	s.fetching = nil
}

func (s *source) load() ([]key, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), fetchTimeout,
		fmt.Errorf("no response within %v (fixed limit)", fetchTimeout))
	defer cancel()
	r, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // only read from
	text, err := io.ReadAll(io.LimitReader(r, maxKeySetBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxKeySetBytes {
		return nil, fmt.Errorf("the key set is larger than %d bytes (fixed limit)", maxKeySetBytes)
	}
	return parseKeys(text)
}

var keyClient = &http.Client{CheckRedirect: func(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects (fixed limit)", maxRedirects)
	}
	if req.URL.Scheme != "https" && via[0].URL.Scheme == "https" {
		return errors.New("redirected to an address without TLS")
	}
	return checkAddress(req.URL)
}}

func (s *source) open(ctx context.Context) (io.ReadCloser, error) {
	if !s.remote {
		if info, err := os.Stat(s.location); err == nil && !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%q is not a regular file", s.location)
		}
		return os.Open(s.location)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.location, nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	res, err := keyClient.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // without the address, which may hold a secret
	}
	if res.StatusCode != http.StatusOK {
		_ = res.Body.Close()
		return nil, fmt.Errorf("the server answered with status %d", res.StatusCode)
	}
	return res.Body, nil
}

// Poll starts a fetch of the issuer's keys if one is due. It returns the number
// of keys and the latest fetch's error, and reports whether the keys or the
// success of fetching them changed since the previous call.
func (i *Issuer) Poll(now time.Time) (keys int, changed bool, err error) {
	s := i.source
	state := s.state.Load()
	switch {
	case !s.remote:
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
	return len(state.keys), !same || (old.err == nil) != (state.err == nil), state.err
}
