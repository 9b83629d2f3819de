package push

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/webpush"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	requestTimeout = 10 * time.Second
	maxAnswerBytes = 512
)

// ErrUnreachable means that a push service has not answered.
var ErrUnreachable = errors.New("cannot reach the push service")

// Answer is a push service's response.
type Answer struct {
	Status int    `json:"status"`
	Body   string `json:"answer"` // its start

	retryAfter time.Duration
}

func (a Answer) isGone() bool { return a.Status == http.StatusNotFound || a.Status == http.StatusGone }

// isTemporary includes 406, with which Edge's service throttles.
func (a Answer) isTemporary() bool {
	return a.Status == http.StatusTooManyRequests || a.Status == http.StatusNotAcceptable || a.Status >= 500
}

// Test sends a message to a device of g's at once (R2202).
func (s *Service) Test(g *auth.Grant, endpoint string) (Answer, error) {
	d, r, err := s.find(g, endpoint)
	if err != nil {
		return Answer{}, err
	}
	if d == nil {
		return Answer{}, errUnknown
	}
	if ok, _ := s.tests.Allow(r.Grant, testInterval, testBurst*testInterval, time.Now()); !ok {
		return Answer{}, ErrTooSoon
	}
	return s.send(d, r, testMessage)
}

// send makes one attempt, counts it, and removes a device that is gone. Neither its error
// nor the log has more of the endpoint than the host.
func (s *Service) send(d *device, r *registration, m message) (Answer, error) {
	answer, err := s.post(d, r, m)
	switch {
	case err != nil:
		err = fmt.Errorf("%w %s: %w", ErrUnreachable, r.url.Host, err)
		s.noteFailure(r, "error", err)
	case answer.isGone():
		s.gone.Add(1)
		s.removeGone(d)
	case answer.Status/100 == 2:
		s.sent.Add(1)
	default:
		s.noteFailure(r, "status", answer.Status)
	}
	if answer.isTemporary() {
		s.holdBack(d, answer.retryAfter)
	}
	return answer, err
}

// holdBack keeps a device's queue from being sent for a time (R2882).
func (s *Service) holdBack(d *device, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end := time.Now().Add(wait); end.After(d.notBefore) {
		d.notBefore = end
	}
}

func (s *Service) noteFailure(r *registration, name string, cause any) {
	s.failed.Add(1)
	if skipped, ok := s.failures.Allow(time.Now()); ok {
		s.hub.Log.Warn("a push service did not take a notification", "host", r.url.Host, name, cause,
			"grant", r.Grant.Name, "fleet", r.Grant.Fleet, "lines_left_out", skipped)
	}
}

// post uses the transport without an http.Client, which would follow redirects and put
// the endpoint into its errors.
func (s *Service) post(d *device, r *registration, m message) (Answer, error) {
	ctx, cancel := context.WithTimeout(s.requests, requestTimeout)
	defer cancel()
	authorization, err := s.authorization(d, r)
	if err != nil {
		return Answer{}, err
	}
	request, err := r.request(ctx, m, authorization)
	if err != nil {
		return Answer{}, err
	}
	response, err := s.transport.RoundTrip(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return Answer{}, fmt.Errorf("no answer within %v", requestTimeout)
	} else if err != nil {
		return Answer{}, err
	}
	defer func() { _ = response.Body.Close() }()
	start, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes)) // the status is what counts
	return Answer{
		Status:     response.StatusCode,
		Body:       strings.ToValidUTF8(string(start), "?"),
		retryAfter: client.RetryAfter(response.Header.Get("Retry-After"), time.Now()),
	}, nil
}

// request follows RFC 8030, section 5.
func (r *registration) request(ctx context.Context, m message, authorization string) (*http.Request, error) {
	plaintext, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	body, err := r.recipient.Encrypt(plaintext)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.Endpoint, bytes.NewReader(body))
	if err != nil {
		return nil, errEndpoint
	}
	request.Header.Set("Authorization", authorization)
	request.Header.Set("Content-Encoding", webpush.ContentEncoding)
	request.Header.Set("Content-Type", "application/octet-stream")
	request.Header.Set("TTL", strconv.Itoa(int(m.ttl/time.Second)))
	if m.topic != "" {
		request.Header.Set("Topic", m.topic)
	}
	if m.urgent {
		request.Header.Set("Urgency", "high")
	}
	return request, nil
}
