package client

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// MaxAnswerBytes is how much of an answer's body is read.
const MaxAnswerBytes = 64 << 10

// Refusal is a permanent error from the relay. Its texts are safe for a
// terminal.
type Refusal struct {
	Status int    // HTTP status, 0 for an error frame
	Name   string // the relay's error code, if any
	Text   string // the relay's reason, then advice
	Proxy  bool   // a forward proxy refused, not the relay

	isPage bool // the body is HTML
}

// Error implements error.
func (r *Refusal) Error() string {
	text := "the relay refuses"
	if r.Proxy {
		text = "the proxy refuses"
	}
	if r.Status > 0 {
		text += " with " + statusLine(r.Status)
	}
	return Join(text, Join(r.Name, r.Text))
}

// Refused reports whether err is a *Refusal.
func Refused(err error) bool {
	_, ok := errors.AsType[*Refusal](err)
	return ok
}

// Busy is a temporary error from the relay.
type Busy struct {
	Status int
	Text   string        // the relay's reason, safe for a terminal
	After  time.Duration // from Retry-After, 0 if there is none
}

// Error implements error.
func (b *Busy) Error() string {
	text := "the relay answers " + statusLine(b.Status)
	if b.Text != "" {
		text += " (" + b.Text + ")"
	}
	return text
}

// sentAway is the end of a connection whose relay has named a wait.
type sentAway struct {
	error
	wait time.Duration
}

func (e sentAway) Unwrap() error { return e.error }

// WithAskedWait adds the retry_ms of a closing frame to the error that ended its connection.
func WithAskedWait(err error, millis int64) error {
	if err == nil || millis <= 0 {
		return err
	}
	return sentAway{err, time.Duration(min(millis, MaxRetryAfter.Milliseconds())) * time.Millisecond}
}

// AskedWait returns how long the answer behind err asks the client to wait.
func AskedWait(err error) time.Duration {
	if busy, ok := errors.AsType[*Busy](err); ok {
		return busy.After
	}
	if away, ok := errors.AsType[sentAway](err); ok {
		return away.wait
	}
	return 0
}

// Advice explains HTTP statuses whose meaning depends on the request.
type Advice map[int]string

// AEPAdvice returns the advice for the AEP routes. The map is the caller's.
func (r *Relay) AEPAdvice() Advice {
	unauthorized := "it wants a token: set AEP_TOKEN or --token-file"
	if r.Saved {
		unauthorized = `it refuses the token of your login: run "sluice login" with a new invitation, or set AEP_TOKEN or --token-file`
	} else if r.Token != "" {
		unauthorized = "it wants another token: set AEP_TOKEN or --token-file"
	}
	return Advice{
		http.StatusUnauthorized:    cmp.Or(r.ifRefused, unauthorized),
		http.StatusNotFound:        "is there a relay at this address?",
		http.StatusUpgradeRequired: "it does not speak AEP 0.1",
	}
}

// WithTokenAdvice returns the same relay with other advice for a 401 in [Relay.AEPAdvice].
func (r *Relay) WithTokenAdvice(advice string) *Relay {
	relay := *r
	relay.ifRefused = advice
	return &relay
}

// ReadAnswer returns the start of an answer's body. A read error is ignored,
// since the status stands without the body.
func ReadAnswer(resp *http.Response) []byte {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, MaxAnswerBytes))
	return body
}

// AnswerError returns the error for an unexpected answer with the given body: a
// *Busy or a *Refusal.
func AnswerError(resp *http.Response, body []byte, advice Advice) error {
	name, reason := readReason(body)
	status := resp.StatusCode
	hint := advice[status]
	switch {
	case temporary(status):
		return &Busy{Status: status, Text: Join(name, reason), After: RetryAfter(resp.Header.Get("Retry-After"), time.Now())}
	case hint != "":
	case status < 300:
		hint = "unexpected answer: is this a relay?"
	}
	isPage := bytes.HasPrefix(bytes.TrimSpace(body), []byte("<"))
	return &Refusal{Status: status, Name: name, Text: Join(reason, Join(RedirectAdvice(resp), hint)), isPage: isPage}
}

// readReason extracts the code and reason from any surface's error body. For
// plain text it returns the first line, and for HTML nothing.
func readReason(body []byte) (name, reason string) {
	var flat struct{ Error, Message, Detail string }
	var nested struct {
		Error struct{ Code, Message string }
	}
	// A member of another type counts as absent.
	_, _ = json.Unmarshal(body, &flat), json.Unmarshal(body, &nested)
	name, reason = cmp.Or(flat.Error, nested.Error.Code), cmp.Or(flat.Message, flat.Detail, nested.Error.Message)
	if text := strings.TrimSpace(string(body)); !json.Valid(body) && !strings.HasPrefix(text, "<") {
		reason, _, _ = strings.Cut(text, "\n")
	}
	return Clean(name), Clean(reason)
}

func statusLine(status int) string {
	return strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status))
}

// temporary reports whether a later attempt may get another status.
func temporary(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || status == http.StatusTooEarly || status >= 500
}
