package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/client/kept"
	"github.com/sluice-relay/sluice/engine/client/transport"
)

const (
	firstWait   = 100 * time.Millisecond
	longestWait = 5 * time.Second
	// longestNamedWait bounds what a server can ask for.
	longestNamedWait = 30 * time.Second
)

// statusError is an unexpected response.
type statusError struct {
	status       int
	code, detail string
	target       string // of a redirect, without the query
	mediaType    string
	fromRelay    bool
}

// statusErrorOf reads and closes the body.
func statusErrorOf(response *http.Response) error {
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the status stands without it
	e := &statusError{status: response.StatusCode}
	e.mediaType, _, _ = strings.Cut(response.Header.Get("Content-Type"), ";")
	e.target, _, _ = strings.Cut(response.Header.Get("Location"), "?")
	e.fromRelay = isFromRelay(response, body)
	if v := parseObject(body); v != nil {
		e.code = v.text("error")
		e.detail = cmp.Or(v.text("detail"), e.code)
	} else if e.status == http.StatusBadRequest || e.fromRelay || kept.IsHeld(e.status, body) { // other texts are a proxy's, which may quote the token
		e.detail = strings.TrimSpace(string(body))
	}
	return &retryError{e, retryAfter(response.Header.Get("Retry-After"))}
}

// isFromRelay reports whether a refusal has one of the relay's two forms. A proxy that is
// written in Go has the same type for its texts, but not the header for CORS.
func isFromRelay(response *http.Response, body []byte) bool {
	status, typ := response.StatusCode, response.Header.Get("Content-Type")
	if strings.HasPrefix(typ, "application/json") {
		v := parseObject(body)
		isDenial := status == http.StatusUnauthorized || status == http.StatusForbidden
		return isDenial && v.get("error").isString() && v.get("detail").isString()
	}
	isRefusal := slices.Contains([]int{
		http.StatusBadRequest, http.StatusForbidden, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUpgradeRequired,
	}, status)
	return isRefusal && typ == "text/plain; charset=utf-8" && response.Header.Get("Access-Control-Allow-Origin") == "*"
}

func (e *statusError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%d %s: %s", e.status, http.StatusText(e.status), e.detail), ": ")
}

// retryError is a failure for which the server may have named a wait.
type retryError struct {
	error
	wait time.Duration
}

func (e *retryError) Unwrap() error { return e.error }

// waitOf reads a number of units as a bounded wait. It returns 0 for other text.
func waitOf(number string, unit time.Duration) time.Duration {
	n, _ := strconv.ParseUint(number, 10, 32) // the maximum if it is too large
	return min(time.Duration(n)*unit, longestNamedWait)
}

// retryAfter reads that header. All clients get the same, so it adds a random part.
func retryAfter(header string) time.Duration {
	wait := min(transport.RetryAfter(header, time.Now()), longestNamedWait)
	return wait + rand.N(wait/2+1)
}

// attempts decides whether and when a connection is tried again (R2757).
type attempts struct {
	relay       *relay
	backoff     transport.Backoff
	deniedSince time.Time // zero unless the last attempt failed for its token
	isNews      bool      // the last failure began an outage, or a run of such denials
	worked      bool
}

func (a *attempts) succeeded() {
	*a = attempts{relay: a.relay, worked: true}
	a.relay.reached.Store(true)
}

// final counts a failure. It returns the error to give up with, or nil if err may pass.
func (a *attempts) final(err error) error {
	a.isNews = a.backoff.Tries() == 0
	if denial := a.relay.denial(err); denial != nil {
		if a.relay.renew == nil {
			return denial
		}
		if a.deniedSince.IsZero() {
			a.deniedSince = time.Now()
			a.isNews = true
		}
		return nil
	}
	a.deniedSince = time.Time{}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	e := a.relay.verdict(err)
	if e == nil {
		return nil
	}
	switch s := e.status; {
	case s < 300, s >= 500, s == http.StatusRequestTimeout, s == http.StatusTooManyRequests:
		return nil
	case s < 400:
		return failure(KindUnreachable, "", "%s redirects to %.200q, and no redirect is followed: %v", a.relay.URL, e.target, e)
	}
	return failure(KindRefused, e.code, "the relay at %s refuses: %v", a.relay.route(), e)
}

// isLockedOut reports whether the token has been refused for too long to be in rotation.
func (a *attempts) isLockedOut() bool {
	return !a.deniedSince.IsZero() && time.Since(a.deniedSince) >= a.relay.timeout
}

// next returns how long to wait after a failure.
func (a *attempts) next() time.Duration {
	a.backoff.First = firstWait
	a.backoff.Longest = longestWait
	return a.backoff.Next(0)
}

// pause waits until the next attempt is due. A jump of the clock ends the back-off,
// but not a wait that the server has named.
func (a *attempts) pause(ctx context.Context, err error) {
	backOff := a.next()
	if named, ok := errors.AsType[*retryError](err); ok {
		sleep(ctx, named.wait)
		backOff -= named.wait
	}
	sleepUnlessJump(ctx, backOff)
}

// verdict returns the response in err, or nil. Once the address has worked, a proxy's
// response only shows that the relay is away, and does not count.
func (r *relay) verdict(err error) *statusError {
	if e, ok := errors.AsType[*statusError](err); ok && (e.fromRelay || !r.reached.Load()) {
		return e
	}
	return nil
}

// denial returns the error for an attempt that failed for its token, or else nil.
func (r *relay) denial(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok && e.Kind == KindUnauthorized {
		return e
	}
	if e := r.verdict(err); e != nil && (e.status == http.StatusUnauthorized || e.status == http.StatusForbidden) {
		return failure(KindUnauthorized, e.code, "the relay at %s wants another token: %v", r.route(), e)
	}
	return nil
}

// explain returns what a caller learns of an outage. Cause may be nil.
func (r *relay) explain(cause error) error {
	if denial := r.denial(cause); denial != nil {
		return denial
	}
	return failure(KindUnreachable, "", "cannot reach the relay at %s: %v", r.route(), r.advise(cause))
}

// advise returns the cause of an outage, which may be nil. Until a connection has worked, the way
// to the relay may be wrong, so it adds how to take the other one.
func (r *relay) advise(cause error) error {
	cause = cmp.Or(cause, errSilent)
	if r.reached.Load() {
		return cause
	}
	address, _ := url.Parse(r.URL) // it is normal
	return transport.WithProxyAdvice(cause, address)
}

var errSilent = errors.New("it does not answer")

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool { return transport.Pause(ctx, d) == nil }
