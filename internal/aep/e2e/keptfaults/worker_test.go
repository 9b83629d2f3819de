package keptfaults

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-relay/sluice/engine/client/kept"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const (
	askingSession = "job"
	retryPause    = 50 * time.Millisecond
)

// call is one call of a client's ask. Its retries and polls share its taker.
type call struct {
	key, taker    string
	prompt        string // the default names the key
	token         string // the default is the worker's
	timeout, wait time.Duration
	repeatable    bool
	from          []string
}

func newCall(key string) call { return call{key: key, taker: rand.Text(), timeout: 24 * time.Hour} }

// again returns another call with the same arguments.
func (c call) again() call {
	c.taker = rand.Text()
	return c
}

// naming returns another call, which lets these grants answer.
func (c call) naming(grants ...string) call {
	c.from = grants
	return c.again()
}

type object = map[string]any

func encode(o object) []byte {
	text, err := json.Marshal(o)
	if err != nil {
		panic(err)
	}
	return text
}

func (c call) body() []byte {
	body := object{
		"session": askingSession, "key": c.key, "agent": "refunds", "capture": "full",
		"taker": c.taker, "repeatable": c.repeatable,
		"timeout_ms": c.timeout.Milliseconds(), "wait_ms": c.wait.Milliseconds(),
		"data": object{
			"kind": "permission", "prompt": cmp.Or(c.prompt, "Refund "+c.key+"?"),
			"options": []object{{"id": "allow", "label": "Allow"}, {"id": "deny", "label": "Deny"}},
		},
	}
	if c.from != nil {
		body["from"] = c.from
	}
	return encode(body)
}

// reply is the relay's answer to a call or a withdrawal.
type reply struct {
	State     string
	Session   string
	ExpiresAt time.Time `json:"expires_at"`
	Answer    struct{ Option string }
	By        string
}

// String returns the state, or an answer such as "allow by ada".
func (r reply) String() string {
	if r.State == "answered" {
		return r.Answer.Option + " by " + r.By
	}
	return r.State
}

// statusError is a response that reports no success.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return fmt.Sprint(e.status, " ", e.text) }

// statusOf returns the HTTP status of an error, or 0 if it has none.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// isHeld reports whether the relay holds an answer back, which can last for minutes.
func isHeld(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && kept.IsHeld(e.status, []byte(e.text))
}

// open sends a request once. The caller closes the body.
func (n *node) open(ctx context.Context, token, method, target string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.addr+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("AEP-Version", "0.1")
	request.Header.Set("Content-Type", "application/json")
	response, err := n.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 == 2 {
		return response.Body, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // the status is enough
	return nil, &statusError{response.StatusCode, string(text)}
}

// do is open for a response that ends.
func (n *node) do(ctx context.Context, token, method, target string, body []byte) ([]byte, error) {
	response, err := n.open(ctx, token, method, target, body)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	return io.ReadAll(response)
}

// retry sends a request until it succeeds or fails for good, as the clients do, or is held.
func retry(ctx context.Context, choose func() *node, token, method, target string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, poll.Patience)
	defer cancel()
	for {
		text, err := choose().do(ctx, token, method, target, body)
		status := statusOf(err)
		mayPass := status == 0 || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
		if err == nil || !mayPass || isHeld(err) || !sleep(ctx, retryPause) {
			return text, err
		}
	}
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func parseReply(text []byte, err error) (r reply, _ error) {
	if isHeld(err) {
		return reply{State: "held"}, nil
	}
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

func (c call) ask(ctx context.Context, choose func() *node) (reply, error) {
	return parseReply(retry(ctx, choose, cmp.Or(c.token, tokenOf("worker")), "POST", "/questions", c.body()))
}

func (c call) withdraw(ctx context.Context, choose func() *node) (reply, error) {
	query := url.Values{"session": {askingSession}, "key": {c.key}}
	return parseReply(retry(ctx, choose, cmp.Or(c.token, tokenOf("worker")), "DELETE", "/questions?"+query.Encode(), nil))
}

func (n *node) itself() *node { return n }

// wantAsk makes a call at this node, and ends the test unless it gets that reply.
func (n *node) wantAsk(c call, want string) reply {
	n.tb.Helper()
	got, err := c.ask(n.tb.Context(), n.itself)
	if err != nil || got.String() != want {
		n.tb.Fatalf("asking for %s gives %q, %v; want %q", c.key, got, err, want)
	}
	return got
}

// wantWithdraw is like wantAsk for a withdrawal.
func (n *node) wantWithdraw(c call, want string) {
	n.tb.Helper()
	got, err := c.withdraw(n.tb.Context(), n.itself)
	if err != nil || got.State != want {
		n.tb.Fatalf("withdrawing %s gives %q, %v; want %q", c.key, got, err, want)
	}
}
