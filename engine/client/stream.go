package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

const (
	eventStream = "text/event-stream"
	// streamSilence is three heartbeats of a relay that has confirmed no shorter one (R274).
	streamSilence = 75 * time.Second
)

// consumer is the part of reading a stream in which Follow and Watch differ.
type consumer interface {
	// request begins a connection. It may add to the query.
	request(ctx context.Context, r *relay, query url.Values) (*http.Response, error)
	// opens reports whether a block shows that the connection works.
	opens(header http.Header, b block) (bool, error)
	// deliver takes each block from that one on.
	deliver(b block) error
	// drained is called when all that was read is delivered, before the next read.
	drained() error
}

// unsupportedError says what a relay is too old for.
type unsupportedError string

func (e unsupportedError) Error() string { return string(e) }

var errJump = errors.New("the clock has jumped")

// errLeft means that the caller has left the loop.
var errLeft = errors.New("the loop has ended")

// streams is the series of connections of one loop (R2763).
type streams struct {
	attempts
	consumer  consumer
	heartbeat time.Duration
	start     *time.Timer // gives up unless a stream opens
}

// read feeds a consumer, and reconnects until the loop ends or an error is final.
func (c *Client) read(caller context.Context, to consumer) error {
	if c.life.Err() != nil {
		return errClosed
	}
	ctx, cancel := c.untilClose(caller)
	defer cancel(nil)
	s := &streams{attempts: attempts{relay: c.relay}, consumer: to, heartbeat: c.options.Heartbeat}
	s.start = time.AfterFunc(c.relay.timeout, func() { cancel(errSilent) })
	defer s.start.Stop()
	var outage error
	for ctx.Err() == nil {
		err := s.stream(ctx)
		if errors.Is(err, errLeft) {
			return nil
		}
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, errJump) {
			continue
		}
		if refusal := c.relay.filterRefusal(err); refusal != nil {
			return refusal
		}
		_, isTooOld := errors.AsType[unsupportedError](err)
		if isTooOld && !s.worked { // later, an upgrade may not have reached every node
			return failure(KindRefused, "unsupported", "%v", err)
		}
		if final := s.final(err); final != nil {
			return final
		}
		if s.isLockedOut() {
			return c.relay.explain(err)
		}
		if s.isNews {
			c.problems.report(c.relay.explain(err))
		}
		outage = err
		s.pause(ctx, err)
	}
	switch {
	case caller.Err() != nil:
		return cancelled(caller)
	case c.life.Err() != nil:
		return nil
	}
	return c.relay.explain(outage)
}

// stream returns why one connection has ended.
func (s *streams) stream(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	query := url.Values{"heartbeat_ms": {strconv.FormatInt(s.heartbeat.Milliseconds(), 10)}}
	response, err := s.consumer.request(ctx, s.relay, query)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	patience := patienceFor(response.Header.Get("Sluice-Heartbeat-Ms"), streamSilence)
	body := transport.NewWatchdog(patience, func() { cancel(errSilent) }).Reader(transport.ShortReader(response.Body))
	// A stream cannot ping, so a new one is the only check.
	go watchClock(ctx, func() { cancel(errJump) })
	var retry time.Duration
	isOpen := false
	reader := &drainingReader{ctx: ctx, source: body, consumer: s.consumer}
	err = readStream(response.Header, reader, func(b block) (err error) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		retry = cmp.Or(b.retry, retry)
		if !isOpen {
			isOpen, err = s.consumer.opens(response.Header, b)
			if !isOpen {
				return err
			}
			retry = 0 // that of the opening is meant for an EventSource
			s.start.Stop()
			s.succeeded()
		}
		return s.consumer.deliver(b)
	})
	err = cmp.Or(reader.stopped, err) // a last, buffered block may have failed after it
	if ctx.Err() != nil && !errors.Is(err, errLeft) {
		return context.Cause(ctx)
	}
	return &retryError{err, retry}
}

// drainingReader tells a consumer when its reader has used up a read, even the last.
type drainingReader struct {
	ctx      context.Context
	source   io.Reader
	consumer consumer
	err      error // of the source, held back until its last bytes are delivered
	stopped  error // of the consumer
}

func (r *drainingReader) Read(p []byte) (n int, err error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	r.stopped = r.consumer.drained()
	if err := cmp.Or(r.stopped, r.err); err != nil {
		return 0, err
	}
	n, r.err = r.source.Read(p)
	return n, nil
}
