package firehoseclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	subscribePath = "/xrpc/com.atproto.sync.subscribeRepos"

	// pingEvery is both the silence before a ping and the timeout for its pong.
	pingEvery = 20 * time.Second
)

var errSilent = errors.New("the relay does not answer pings")

// subscribeAdvice explains the statuses of a failed upgrade (F2).
var subscribeAdvice = client.Advice{
	http.StatusNotFound: "there is no repository stream at this address",
}

// dial opens the stream after the cursor. The error is a client.Refusal, a
// client.Busy or a network error.
func (f *follower) dial(ctx context.Context) (*websocket.Conn, error) {
	query := url.Values{}
	if f.hasCursor {
		query.Set("cursor", strconv.FormatInt(f.cursor, 10))
	}
	if len(f.o.Exclude) > 0 {
		query["exclude"] = f.o.Exclude
	}
	c, err := f.o.Relay.Dial(ctx, subscribePath, query, subscribeAdvice)
	if err == nil {
		c.SetReadLimit(-1) // reader.message enforces the limit
	}
	return c, err
}

type reader struct {
	conn *websocket.Conn
	box  *inbox
	most int // frame limit in bytes
	// steps is incremented before and after each read. It is odd during a read,
	// and constant only while nothing arrives.
	steps atomic.Int64
}

// run reads messages into the inbox until the connection ends.
func (r *reader) run(ctx context.Context) error {
	buf := make([]byte, 0, 32<<10)
	for {
		r.steps.Add(1)
		kind, body, err := r.conn.Reader(ctx)
		r.steps.Add(1)
		if err != nil {
			return endOf(ctx, err)
		}
		faulty := ""
		if buf, err = r.message(body, buf[:0]); err != nil {
			return endOf(ctx, err)
		}
		if kind != websocket.MessageBinary {
			faulty = "it is text, not binary"
		} else if len(buf) > r.most {
			faulty = fmt.Sprintf("it is longer than %d bytes (fixed limit)", r.most)
		}
		if faulty != "" {
			buf = buf[:0]
		}
		if err := r.box.put(ctx, buf, faulty); err != nil {
			return endOf(ctx, err)
		}
	}
}

// message consumes one message and keeps at most r.most+1 bytes.
func (r *reader) message(body io.Reader, buf []byte) ([]byte, error) {
	for {
		room := buf[len(buf):min(cap(buf), r.most+1)]
		if len(room) == 0 && len(buf) <= r.most {
			buf = append(buf, 0)[:len(buf)] // grows as append does
			continue
		}
		into := room
		if len(into) == 0 {
			into = buf[:min(len(buf), 4096)] // thrown away
		}
		r.steps.Add(1)
		n, err := body.Read(into[:min(len(into), transport.MaxTimedReadBytes)])
		r.steps.Add(1)
		if len(room) > 0 {
			buf = buf[:len(buf)+n]
		}
		switch {
		case err == io.EOF:
			return buf, nil
		case err != nil:
			return buf, err
		}
	}
}

// watch pings a silent relay and closes the connection if no pong arrives. Time
// spent waiting for a slow sink does not count.
func (r *reader) watch(ctx context.Context, every time.Duration, cancel context.CancelCauseFunc) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	last := int64(-1)
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		now := r.steps.Load()
		if now%2 == 0 || now != last {
			last = now
			continue
		}
		pingCtx, done := context.WithTimeout(ctx, every)
		err := r.conn.Ping(pingCtx)
		done()
		if err != nil && ctx.Err() == nil && r.steps.Load() == now {
			cancel(errSilent)
			return
		}
	}
}

// endOf returns why a connection ended.
func endOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return client.SocketError(err)
}
