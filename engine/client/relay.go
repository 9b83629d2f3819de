package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// dialTimeout bounds a TCP handshake, and at first the whole opening of a request or a socket.
const dialTimeout = 10 * time.Second

// The connections that wait for the next call about a kept question.
const (
	maxIdleConnections = 128
	idleTimeout        = 30 * time.Second
)

// relay is a relay's address and the way to its tokens.
type relay struct {
	// Immutable after construction.
	login
	renew     func(context.Context) (string, error) // nil if the tokens are fixed
	timeout   time.Duration
	transport *http.Transport // used without an http.Client, so no redirect is followed
	pool      *http.Transport // the same, but it keeps its connections, for kept questions

	// Guarded by mu.
	mu       sync.Mutex
	patience transport.Patience // with an opening

	// Atomic.
	reached atomic.Bool // a connection has worked, so the address is right
}

// chooseRelay chooses address and token as the sluice program does (R1302).
func chooseRelay(o Options) (r *relay, err error) {
	r = &relay{renew: o.TokenFunc, timeout: o.Timeout}
	if address := cmp.Or(o.URL, os.Getenv("SLUICE_URL")); address != "" {
		if r.URL, _, err = normalAddress(address); err != nil {
			return nil, err
		}
	}
	token := cmp.Or(o.Token, strings.TrimSpace(os.Getenv("AEP_TOKEN")))
	switch path := os.Getenv("AEP_TOKEN_FILE"); {
	case o.TokenFunc != nil && o.Token != "":
		return nil, usage("set Token or TokenFunc, not both")
	case o.TokenFunc != nil:
		token = ""
	case token == "" && path != "":
		if token, err = readTokenFile(path); err != nil {
			return nil, err
		}
		if token == "" && r.URL == "" { // an invitation would come too late to name the address
			return nil, usage("%s contains no token", path)
		}
		r.renew = rereading(path, token)
	}
	if token != "" {
		if r.login, err = loginOf(token, r.URL); err != nil {
			return nil, err
		}
	}
	// A login must not redirect a token that came without an address.
	if !r.hasToken() || r.URL != "" {
		saved, err := savedLogin(r.URL)
		switch {
		case r.hasToken():
			r.CAFile = saved.CAFile
		case err != nil:
			return nil, err
		case saved.URL != "":
			r.login = saved
		}
	}
	r.URL = cmp.Or(r.URL, defaultAddress)
	roots, err := loadRoots(cmp.Or(os.Getenv("SLUICE_CA_FILE"), r.CAFile))
	r.transport = transport.UseProxyForRelay(&http.Transport{
		TLSClientConfig:    &tls.Config{RootCAs: roots},
		DialContext:        (&net.Dialer{Timeout: dialTimeout}).DialContext,
		DisableKeepAlives:  true, // nothing is left open after a call
		DisableCompression: true, // a compressing proxy would delay a stream
	})
	r.pool = r.transport.Clone()
	r.pool.DisableKeepAlives = false
	r.pool.MaxIdleConnsPerHost = maxIdleConnections
	r.pool.IdleConnTimeout = idleTimeout
	return r, err
}

// route returns the relay's address for an error, with the host and port of its proxy if it has one.
func (r *relay) route() string {
	address, _ := url.Parse(r.URL) // it is normal
	proxy, _ := r.transport.Proxy(&http.Request{URL: address})
	if proxy == nil {
		return r.URL
	}
	port := cmp.Or(proxy.Port(), map[string]string{"http": "80", "https": "443"}[proxy.Scheme], "1080")
	return r.URL + " through the proxy at " + net.JoinHostPort(proxy.Hostname(), port)
}

// limitOpening calls cancel unless opened is called in time, which returns the attempt's error.
// The progress of a handshake cannot be seen, so the next one then gets twice as long.
func (r *relay) limitOpening(cancel func()) (opened func(error) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	begun := time.Now()
	late := time.AfterFunc(r.patience.Limit(dialTimeout), cancel)
	return func(err error) error {
		if err != nil {
			// Package http goes on with a handshake after its request has ended. This ends it.
			r.transport.CloseIdleConnections()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		switch isLate := !late.Stop(); {
		case isLate && err != nil:
			r.patience.RunOut()
			return errSilent
		case err == nil && time.Since(begun) < dialTimeout:
			r.patience.Reset()
		}
		return transport.WithSchemeAdvice(err)
	}
}

// tokenFileError says why a file has not given any token yet.
type tokenFileError string

func (e tokenFileError) Error() string { return string(e) }

// rereading returns a source of tokens that keeps the last one while its file is
// missing or empty, as during a rewrite.
func rereading(path, first string) func(context.Context) (string, error) {
	var last atomic.Value
	last.Store(first)
	return func(context.Context) (string, error) {
		token, err := readTokenFile(path)
		if token != "" {
			last.Store(token)
		}
		switch token := last.Load().(string); {
		case token != "":
			return token, nil
		case err != nil:
			return "", tokenFileError(err.(*Error).message)
		}
		return "", tokenFileError(path + " contains no token")
	}
}

// loadRoots returns the system's authorities and those of a file, or nil without a file.
func loadRoots(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(text) {
		return nil, usage("%s has no certificate in PEM format", path)
	}
	return roots, nil
}

func (r *relay) hasToken() bool { return r.Token != "" || r.renew != nil }

var errNoToken = failure(KindUnauthorized, "", `questions and commands need a token: set AEP_TOKEN, or run "sluice up" or "sluice login"`)

// token returns the token for one connection, or "" if there is none.
func (r *relay) token(ctx context.Context, publishing bool) (token string, err error) {
	l := r.login
	if r.renew != nil {
		token, err = r.renewed(ctx)
		if cause, ok := err.(tokenFileError); ok {
			return "", failure(KindUnauthorized, "", "%s", cause)
		}
		if err != nil {
			return "", fmt.Errorf("no token: %v", err) // not wrapped, so that it passes (LINK-4)
		}
		if strings.TrimSpace(token) == "" {
			return "", failure(KindUnauthorized, "", "the token is empty")
		}
		if l, err = loginOf(token, r.URL); err != nil { // it may be half written
			return "", failure(KindUnauthorized, "", "%s", err.(*Error).message)
		}
	}
	if publishing {
		return l.PublishingToken(), nil
	}
	return l.Token, nil
}

// renewed calls renew, and gives up on it even if it ignores its context.
func (r *relay) renewed(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	var token string
	done := make(chan error, 1)
	go func() {
		var err error
		token, err = r.renew(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return token, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func headerWith(token string) http.Header {
	h := http.Header{"Aep-Version": {"0.1"}}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
	return h
}

// get returns a 200 of the given media type. The caller closes its body.
func (r *relay) get(ctx context.Context, path string, query url.Values, mediaType string) (_ *http.Response, err error) {
	token, err := r.token(ctx, false)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx) // the body needs it, so it ends with the caller's
	opened := r.limitOpening(cancel)
	defer func() { err = opened(err) }()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+path+"?"+query.Encode(), nil)
	if err != nil {
		return nil, usage("%w", err)
	}
	request.Header = headerWith(token)
	request.Header.Set("Accept", mediaType)
	response, err := r.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK || !strings.HasPrefix(response.Header.Get("Content-Type"), mediaType) {
		return nil, statusErrorOf(response)
	}
	return response, nil
}
