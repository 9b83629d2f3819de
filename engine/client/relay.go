package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// dialTimeout bounds the opening of a stream or a socket.
	dialTimeout = 10 * time.Second
	firstWait   = 100 * time.Millisecond
	longestWait = 5 * time.Second
)

// relay is a relay's address and the way to its tokens. It is immutable.
type relay struct {
	login
	renew     func(context.Context) (string, error) // nil if the tokens are fixed
	timeout   time.Duration
	transport *http.Transport // used without an http.Client, so no redirect is followed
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
	r.transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: dialTimeout, ResponseHeaderTimeout: dialTimeout,
		DisableKeepAlives:  true, // nothing is left open after a call
		DisableCompression: true, // a compressing proxy would delay a stream
	}
	return r, err
}

// rereading returns a source of tokens that keeps the last one while its file is
// missing or empty, as during a rewrite.
func rereading(path, first string) func(context.Context) (string, error) {
	var last atomic.Value
	last.Store(first)
	return func(context.Context) (string, error) {
		if token, err := readTokenFile(path); err == nil {
			last.Store(token)
		}
		return last.Load().(string), nil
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
		if token, err = r.renewed(ctx); err != nil {
			return "", fmt.Errorf("no token: %v", err) // not wrapped, so that it passes (LINK-4)
		}
		if l, err = loginOf(token, r.URL); err != nil {
			return "", err
		}
	}
	if publishing && !l.Up {
		return l.AdapterToken, nil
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
		if token, err = r.renew(ctx); err == nil && token == "" {
			err = errors.New("TokenFunc returned an empty one")
		}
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
func (r *relay) get(ctx context.Context, path string, query url.Values, mediaType string) (*http.Response, error) {
	token, err := r.token(ctx, false)
	if err != nil {
		return nil, err
	}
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

// statusError is an unexpected response.
type statusError struct {
	status       int
	code, detail string
	target       string // of a redirect, without the query
}

// statusErrorOf reads and closes the body.
func statusErrorOf(response *http.Response) error {
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the status stands without it
	e := &statusError{status: response.StatusCode}
	e.target, _, _ = strings.Cut(response.Header.Get("Location"), "?")
	if v := parseObject(body); v != nil {
		e.code = v.text("error")
		e.detail = cmp.Or(v.text("detail"), e.code)
	} else if e.status == http.StatusBadRequest { // other texts are a proxy's, which may quote the token
		e.detail = strings.TrimSpace(string(body))
	}
	return e
}

func (e *statusError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%d %s: %s", e.status, http.StatusText(e.status), e.detail), ": ")
}

// attempts decides whether and when a connection is tried again (R2757).
type attempts struct {
	relay        *relay
	wait         time.Duration // 0 until an attempt has failed
	unauthorized int           // 401s in a row
	worked       bool
}

func (a *attempts) succeeded() { *a = attempts{relay: a.relay, worked: true} }

// final returns the error to give up with, or nil if err may pass.
func (a *attempts) final(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	e, ok := errors.AsType[*statusError](err)
	if !ok {
		return nil
	}
	if e.status == http.StatusUnauthorized && a.relay.renew != nil {
		if e.code != "token-expired" {
			a.unauthorized++
		}
		if a.unauthorized < 3 {
			return nil
		}
	}
	switch s := e.status; {
	case s == http.StatusUnauthorized, s == http.StatusForbidden:
		return failure(KindUnauthorized, e.code, "the relay at %s wants another token: %v", a.relay.URL, e)
	case s < 300, s >= 500, s == http.StatusRequestTimeout, s == http.StatusTooManyRequests:
		return nil
	case s == http.StatusNotFound && a.worked: // a proxy whose relay is away
		return nil
	case s < 400:
		return failure(KindUnreachable, "", "%s redirects to %.200q, and no redirect is followed: %v", a.relay.URL, e.target, e)
	}
	return failure(KindRefused, e.code, "the relay at %s refuses: %v", a.relay.URL, e)
}

// next returns how long to wait after a failure.
func (a *attempts) next() time.Duration {
	a.wait = min(max(2*a.wait, firstWait), longestWait)
	return a.wait/2 + rand.N(a.wait/2)
}

func (r *relay) unreachable(cause error) error {
	return failure(KindUnreachable, "", "cannot reach the relay at %s: %v", r.URL, cmp.Or(cause, errSilent))
}

var errSilent = errors.New("it does not answer")

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
