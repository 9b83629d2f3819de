package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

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
