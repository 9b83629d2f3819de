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

	// Nothing tells whether more has arrived than a read returns. So a consumer with news
	// reads on until the stream is quiet for gatherPause, or too slow to be a backlog.
	gatherPause    = 5 * time.Millisecond
	shortestGather = 20 * time.Millisecond
	gatherPerByte  = 200 * time.Nanosecond
	longestGather  = time.Second
)

// consumer is the part of reading a stream in which Follow and Watch differ.
type consumer interface {
	// request begins a connection. It may add to the query.
	request(ctx context.Context, r *relay, query url.Values) (*http.Response, error)
	// opens reports whether a block shows that the connection works.
	opens(header http.Header, b block) (bool, error)
	// deliver takes each block from that one on.
	deliver(b block) error
}

// gatherer is a consumer that yields many blocks as one item.
type gatherer interface {
	// hasNews reports whether there is something to yield.
	hasNews() bool
	// yieldNews is called only if there is.
	yieldNews() error
	// interrupted is called after each failure that another attempt follows.
	interrupted() error
}

// unsupportedError says what a relay lacks.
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
		if g, ok := to.(gatherer); ok && g.interrupted() != nil {
			return nil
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
	defer cancel(nil) // first, or net/http would keep the stream open to drain it
	patience := patienceFor(response.Header.Get("Sluice-Heartbeat-Ms"), streamSilence)
	body := transport.NewWatchdog(patience, func() { cancel(errSilent) }).Reader(transport.ShortReader(response.Body))
	// A stream cannot ping, so a new one is the only check.
	go watchClock(ctx, func() { cancel(errJump) })
	var retry time.Duration
	isOpen := false
	reader := &gatheringReader{ctx: ctx, source: body}
	reader.gatherer, _ = s.consumer.(gatherer)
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

// gatheringReader lets a gatherer yield when it has all that has arrived, even at the end.
type gatheringReader struct {
	ctx      context.Context
	source   io.Reader
	gatherer gatherer  // nil if each block is an item of its own
	newsAt   time.Time // zero if there has been none
	gathered int       // bytes since then
	err      error     // of the source, held back until its last bytes are delivered
	stopped  error     // of the gatherer
}

func (r *gatheringReader) Read(p []byte) (n int, err error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.gatherer != nil && r.gatherer.hasNews() {
		if r.newsAt.IsZero() {
			r.newsAt = time.Now()
			r.gathered = 0
		}
		limit := min(shortestGather+time.Duration(r.gathered)*gatherPerByte, longestGather)
		if r.err == nil && time.Since(r.newsAt) < limit {
			return r.readOrYield(p)
		}
		r.yield()
	}
	if err := cmp.Or(r.stopped, r.err); err != nil {
		return 0, err
	}
	n, r.err = r.source.Read(p)
	return n, nil
}

// readOrYield yields if a read takes longer than gatherPause. The read goes on meanwhile.
func (r *gatheringReader) readOrYield(p []byte) (int, error) {
	var err error
	buffer := make([]byte, min(len(p), transport.MaxTimedReadBytes)) // the read may outlast p
	done := make(chan int, 1)
	go func() {
		var n int
		n, err = r.source.Read(buffer)
		done <- n
	}()
	var n int
	select {
	case n = <-done:
	case <-time.After(gatherPause):
		if len(done) == 0 && r.ctx.Err() == nil {
			r.yield()
		}
		if r.stopped != nil {
			return 0, r.stopped
		}
		n = <-done
	}
	r.err = err
	r.gathered += n
	return copy(p, buffer[:n]), nil
}

func (r *gatheringReader) yield() {
	r.newsAt = time.Time{}
	r.stopped = r.gatherer.yieldNews()
}
