package kept

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// Path is the relay's route.
const Path = "/questions"

const (
	// responseTime is how long a request may at first take beyond its wait.
	responseTime = 10 * time.Second
	// maxResultBytes leaves room around the longest answer, which came in one message.
	maxResultBytes = 8 << 20
	maxReasonBytes = 4 << 10
)

// ErrUnsupported means that the relay lacks the route.
var ErrUnsupported = errors.New("it does not keep questions (404): upgrade it to Sluice 1.13 or later, or check its address")

var (
	errSilent   = errors.New("it does not answer")
	errNoResult = errors.New("its answer is not the state of a question")
	errHeld     = errors.New("it holds the answer back")
)

// IsHeld reports whether a response says that the relay cannot hand an answer to this call yet,
// and cannot ask again yet either (R5029). That is no outage.
func IsHeld(status int, body []byte) bool {
	return status == http.StatusServiceUnavailable && bytes.HasPrefix(body, []byte("held: "))
}

// Link is one call's way to a relay. It knows the address and the token, and which failures pass.
type Link interface {
	// Send makes one request for [Path], and returns a response of any status.
	Send(ctx context.Context, method string, query url.Values, body []byte) (*http.Response, error)
	// Refusal returns the error for a response other than 200 and 404.
	Refusal(*http.Response) error
	// Retry returns the error to give up with, or waits until the next attempt is due or ctx ends.
	Retry(ctx context.Context, failure error) error
	// Worked is called for each result.
	Worked()
}

// Describe adds the headers that a request for [Path] needs besides its token and version.
func Describe(h http.Header) {
	h.Set("Content-Type", "application/json")
	h["Idempotency-Key"] = nil // is not sent, but lets package http retry if an idle connection was closed
}

// Outage means that the relay was away for too long. The last request may have had its effect.
type Outage struct{ Cause error }

// Error implements error.
func (o *Outage) Error() string { return o.Cause.Error() }

// Unwrap returns the last failure.
func (o *Outage) Unwrap() error { return o.Cause }

// call is a request that is repeated until it has a result.
type call struct {
	link     Link
	patience time.Duration
	method   string
	query    url.Values
	body     []byte
	waits    bool          // for a held answer too
	isHeld   bool          // says the last response
	wait     time.Duration // how long the relay may hold it; 0 until the first result
	expiry   time.Time     // the question's, if it is known
}

// do returns errHeld, after a pause, if the call waits and the answer is held.
func (c *call) do(caller context.Context) (Result, error) {
	ctx := caller
	if c.wait == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(caller, c.patience)
		defer cancel()
	}
	var slowness transport.Patience
	var began time.Time // the outage
	last := errSilent
	for ctx.Err() == nil {
		result, err := c.attempt(ctx, slowness.Limit(responseTime))
		switch {
		case err == nil:
			c.link.Worked()
			return result, nil
		case ctx.Err() != nil:
			continue
		case c.isHeld && c.waits:
			return Result{}, cmp.Or(c.link.Retry(caller, err), errHeld)
		case errors.Is(err, ErrUnsupported) && c.wait == 0 && began.IsZero():
			// Later, it is an old node in a rolling upgrade, and another may have handed out the answer.
			return Result{}, err
		case errors.Is(err, errSilent):
			slowness.RunOut()
		}
		last = err
		if began.IsZero() {
			began = time.Now()
		}
		if err := c.link.Retry(ctx, err); err != nil {
			return Result{}, err
		}
		if time.Since(began) > c.patience && time.Now().After(c.expiry) {
			break
		}
	}
	if caller.Err() != nil {
		return Result{}, caller.Err()
	}
	return Result{}, &Outage{last}
}

func (c *call) attempt(ctx context.Context, limit time.Duration) (result Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.wait+limit)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = errSilent
		}
	}()
	c.isHeld = false
	response, err := c.link.Send(ctx, c.method, c.query, c.body)
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return Result{}, ErrUnsupported
	default:
		reason, _ := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes)) // the status stands without it
		c.isHeld = IsHeld(response.StatusCode, reason)
		refusal := *response
		refusal.Body = io.NopCloser(bytes.NewReader(reason))
		return Result{}, c.link.Refusal(&refusal)
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResultBytes))
	if err != nil {
		return Result{}, err
	}
	if json.Unmarshal(text, &result) != nil || !result.isWhole() {
		return Result{}, errNoResult
	}
	return result, nil
}
