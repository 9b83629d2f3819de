package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// responseTimeout is how long a response may take to begin, once the request has arrived.
const responseTimeout = 30 * time.Second

var errNoResponse = fmt.Errorf("timeout: no response within %v (fixed limit)", responseTimeout)

// Do sends a request and reports its progress, as [Observe] does. It fails if the request is written,
// and then nothing happens for 30 s before the response begins. Any other timeout is the caller's.
func (r *Relay) Do(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	watch := transport.NewWatchdog(responseTimeout, func() { cancel(errNoResponse) })
	var returned atomic.Bool
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) {
		watch.Begin()
		if returned.Load() { // the response came early
			watch.End()
		}
	}}
	ctx = httptrace.WithClientTrace(ctx, trace)
	ctx = OnProgress(ctx, func(int) { watch.Extend() })
	resp, err := r.Observed().HTTP.Do(req.WithContext(ctx))
	returned.Store(true)
	watch.End()
	if err != nil {
		cancel(nil)
		return nil, err
	}
	resp.Body = cancelOnClose{resp.Body, cancel, isEventStream(resp)}
	return resp, nil
}

// cancelOnClose releases a request's context with its response.
type cancelOnClose struct {
	io.ReadCloser
	cancel   context.CancelCauseFunc
	isStream bool
}

func (c cancelOnClose) Close() error {
	if c.isStream {
		c.cancel(nil) // first, or net/http would keep the stream open to drain it
	}
	defer c.cancel(nil)
	return c.ReadCloser.Close()
}

func isEventStream(resp *http.Response) bool {
	return strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream")
}

// Observed returns the same relay, but its requests and WebSockets report their progress. It
// shares r's connections.
func (r *Relay) Observed() *Relay {
	relay, h := *r, *r.HTTP
	h.Transport = Observe(cmp.Or(h.Transport, http.DefaultTransport))
	relay.HTTP = &h
	return &relay
}

// Observe returns a transport that reports the progress of each request to its context
// (see [OnProgress]): the handshakes, the bytes that are written and then acknowledged, the
// response's header, and the bytes read from its body or from the upgraded connection.
//
// It leaves an event stream to [StreamBody], which can tell its heartbeats from its events.
func Observe(base http.RoundTripper) http.RoundTripper { return observer{base} }

type observer struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (o observer) RoundTrip(req *http.Request) (*http.Response, error) {
	report := progressOf(req.Context())
	if report == nil {
		return o.base.RoundTrip(req)
	}
	queue := &sendQueue{report: report}
	defer queue.stop()
	handshake := func(err error) {
		if err == nil {
			report(0)
		}
	}
	req = req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		ConnectDone:      func(_, _ string, err error) { handshake(err) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { handshake(err) },
		GotConn:          queue.watch,
	}))
	reportUpload(req, report)
	resp, err := o.base.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	report(0)
	if len(resp.TransferEncoding) > 0 {
		resp.Body = &chunkedBody{ReadCloser: resp.Body, size: shortestRead}
	}
	body := observedBody{resp.Body, report}
	if upgraded, ok := resp.Body.(io.Writer); ok {
		resp.Body = observedConn{body, upgraded}
	} else if resp.Body != nil && !isEventStream(resp) {
		resp.Body = body
	}
	return resp, nil
}

// CloseIdleConnections serves the method of http.Client.
func (o observer) CloseIdleConnections() { (&http.Client{Transport: o.base}).CloseIdleConnections() }

// reportUpload replaces the body of req, and any copy that the transport asks for.
func reportUpload(req *http.Request, report func(int)) {
	if req.Body == nil || req.Body == http.NoBody {
		return
	}
	req.Body = observedBody{req.Body, report}
	if getBody := req.GetBody; getBody != nil {
		req.GetBody = func() (io.ReadCloser, error) {
			body, err := getBody()
			return observedBody{body, report}, err
		}
	}
}

type observedBody struct {
	io.ReadCloser
	report func(bytes int)
}

func (b observedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.report(n)
	}
	return n, err
}

const (
	shortestRead = 2 << 10
	longestRead  = transport.MaxTimedReadBytes
	quickRead    = 100 * time.Millisecond
)

// chunkedBody keeps the reads of a chunked body short. Package http does not return from one until
// the buffer is full or the chunk ends, so a long one on a slow link looks like silence. Reads grow
// while they are quick, which spares a fast link the system calls.
type chunkedBody struct {
	io.ReadCloser
	size int // of the next read
}

func (b *chunkedBody) Read(p []byte) (int, error) {
	begun := time.Now()
	n, err := b.ReadCloser.Read(p[:min(len(p), b.size)])
	switch {
	case time.Since(begun) > quickRead:
		b.size = shortestRead
	case n == b.size:
		b.size = min(2*b.size, longestRead)
	}
	return n, err
}

// observedConn is an upgraded connection.
type observedConn struct {
	observedBody
	io.Writer
}

// observedStream reports the reads of an event stream that have a part of an event's data.
// Comments, such as heartbeats, and cursors are no progress.
type observedStream struct {
	text   io.Reader
	report func(bytes int)

	midLine bool
	inData  bool // the current line is a data field
}

func (s *observedStream) Read(p []byte) (int, error) {
	n, err := s.text.Read(p)
	data := 0
	for line := range bytes.Lines(p[:n]) {
		if !s.midLine {
			s.inData = line[0] == 'd' // as no other field begins
		}
		if s.inData {
			data += len(line)
		}
		s.midLine = line[len(line)-1] != '\n'
	}
	if data > 0 {
		s.report(data)
	}
	return n, err
}
