package device

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// cautiousRequests is how many requests after an interrupted one use a
	// connection each, with one chunk in transit at a time. Some networks cut
	// a connection after a number of bytes or seconds.
	cautiousRequests = 32
	// maxAttempts bounds the attempts of a call. Each connection that was in use
	// during the first one may fail once more.
	maxAttempts = maxTransfers + 3
	// slowRefusal is the time after which a 408 or 5xx counts as a timeout at
	// the relay or its proxy.
	slowRefusal = 10 * time.Second
)

// request is one request to a relay.
type request struct {
	method, path string
	query        url.Values
	body         []byte
	// timeout is how long the response may take to begin, counted from the
	// last visible progress of the upload.
	timeout  time.Duration
	maxBytes int // of the response body
	// window admits a request for size bytes of a chunk; nil for other requests.
	window *window
	size   int
	// transit, if set, replaces the call's context once the request is being sent.
	transit context.Context
}

// interruptedError is the failure of a request that had a connection and was cut
// or timed out. A smaller request may succeed (D42).
type interruptedError struct {
	error
	// retry reports whether the same request may succeed on a new connection
	// that does not compete with others.
	retry bool
}

func (e *interruptedError) Unwrap() error { return e.error }

func interrupted(err error) bool {
	_, ok := errors.AsType[*interruptedError](err)
	return ok
}

// call makes a request that cannot be made smaller, and returns the body of a
// 200 up to limit bytes, nil for a 204. The relay has timeout to begin its
// response, in addition to the time that the upload may take.
func (r *remote) call(ctx context.Context, timeout time.Duration, method, path string, query url.Values, body []byte, limit int) ([]byte, error) {
	q := request{method: method, path: path, query: query, body: body, timeout: timeout + uploadTime(len(body)), maxBytes: limit}
	return r.send(ctx, q, maxAttempts)
}

// send makes a request, and repeats it while a new connection may help. With an
// error it returns the part of the response body that arrived.
func (r *remote) send(ctx context.Context, q request, attempts int) (body []byte, err error) {
	for range attempts {
		body, err = r.attemptInTurn(ctx, q)
		cut, ok := errors.AsType[*interruptedError](err)
		if !ok {
			break
		}
		r.cautious.Store(cautiousRequests)
		r.http.CloseIdleConnections()
		if !cut.retry {
			break
		}
	}
	return body, err
}

// attemptInTurn makes a request, and repeats it with fewer concurrent requests for
// as long as a refusal may be due to too many connections (R4271).
func (r *remote) attemptInTurn(ctx context.Context, q request) (body []byte, err error) {
	attempt := func() (err error) {
		defer r.concurrency.enter(r.http.CloseIdleConnections)()
		body, err = r.attempt(ctx, q)
		return err
	}
	err = r.turns.Run(ctx, client.Step{
		Do:      func(func()) error { return q.window.run(ctx, q.size, attempt) },
		Crowded: refusedConnection,
		GiveWay: r.giveWay,
	})
	return body, err
}

// attempt makes a request once, and marks its error if it was interrupted.
func (r *remote) attempt(ctx context.Context, q request) ([]byte, error) {
	cautious := r.cautious.Add(-1) >= 0
	if cautious && q.isChunk() {
		select {
		case r.chunkTurn <- struct{}{}:
			defer func() { <-r.chunkTurn }()
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	endedBefore := r.chunksEnded.Load()
	if q.isChunk() {
		defer r.chunksEnded.Add(1)
	}
	var connected, greeted, reused atomic.Bool
	var sent atomic.Pointer[time.Time]
	trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
		connected.Store(true)
		reused.Store(c.Reused)
		sent.Store(new(time.Now()))
	}}
	// Handshakes that compete for a slow line may time out.
	trace.TLSHandshakeStart = func() { greeted.Store(q.isChunk()) }
	trace.GotFirstResponseByte = func() {
		if at := sent.Load(); at != nil && len(q.body) == 0 {
			r.uploads.measured(time.Since(*at))
			r.downloads.measured(time.Since(*at))
		}
	}
	began := time.Now()
	body, err := r.exchange(httptrace.WithClientTrace(cmp.Or(q.transit, ctx), trace), q, cautious)
	if err == nil {
		r.uplink.record(len(q.body), time.Since(began))
	}
	if err == nil || ctx.Err() != nil || (!connected.Load() && !greeted.Load()) {
		return body, err
	}
	if answered(err) && !timedOut(err, time.Since(began)) {
		return body, err
	}
	// A cautious chunk may have shared the line with one that began before the cut.
	// That one may hang for minutes, so it counts only if it has ended meanwhile.
	// After silence, another attempt would mostly delay the error.
	shared := r.chunksEnded.Load() > endedBefore && !errors.Is(err, errSilent)
	competed := q.isChunk() && (!cautious || shared)
	return body, &interruptedError{err, reused.Load() || competed}
}

// isChunk reports whether the request looks up, uploads or downloads a chunk.
func (q request) isChunk() bool { return q.window != nil }

// timedOut reports whether err is the answer of a relay or proxy that gave up on
// a slow transfer.
func timedOut(err error, took time.Duration) bool {
	f, ok := errors.AsType[*Refusal](err)
	return ok && !terminal(f.Status) && f.RetryAfter <= slowRefusal &&
		(took >= slowRefusal || f.Status == http.StatusGatewayTimeout)
}

// exchange sends a request and reads its response under a watchdog.
func (r *remote) exchange(ctx context.Context, q request, closeAfter bool) ([]byte, error) {
	ctx, stop := context.WithTimeoutCause(ctx, maxRequestTime, errEndless)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := newWatchdog(q.timeout, cancel)
	defer w.timer.Stop()
	req, err := r.newRequest(client.OnProgress(ctx, w.count), q)
	if err != nil {
		return nil, client.WithoutURL(err)
	}
	req.Close = closeAfter
	observed := *r.http
	observed.Transport = client.Observe(r.http.Transport)
	resp, err := observed.Do(req)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), client.WithoutURL(err))
	}
	defer func() { _ = resp.Body.Close() }()
	w.responded()
	switch resp.StatusCode {
	case http.StatusOK:
		return readBounded(resp, q.maxBytes)
	case http.StatusNoContent:
		return nil, nil
	}
	return nil, r.refusal(resp, q.path)
}

// newRequest returns q as a request of the owner.
func (r *remote) newRequest(ctx context.Context, q request) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, q.method, r.relay.URL(q.path, q.query), nil)
	if err != nil {
		return nil, err
	}
	if q.path != "/health" {
		req.Header.Set("Authorization", "Bearer "+r.id.RelayAuth)
	}
	req.Header.Set("Accept-Encoding", "identity") // bounds are of what is sent
	if len(q.body) > 0 {
		req.Header.Set("Content-Type", "application/json")
		req.ContentLength = int64(len(q.body))
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(q.body)), nil }
		req.Body, err = req.GetBody()
	}
	return req, err
}
