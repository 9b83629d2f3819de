package upstream

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/firehose/state"
)

const (
	path      = "/xrpc/com.atproto.sync.subscribeRepos"
	userAgent = "sluice"

	// A server that has this in its Server header relays other streams (F56).
	relayMark = "atproto-relay"
)

// outcome is what a connection has achieved.
type outcome struct {
	progressed bool          // a frame was processed
	lasted     time.Duration // from the handshake, without a final silence
}

// worked reports whether the connection ends a series of failures (F78).
func (o outcome) worked() bool { return o.progressed || o.lasted >= stableTime }

// connect runs one connection. The error says why it ended, and is never nil.
func (h *host) connect(ctx context.Context) (outcome, error) {
	cursor := h.cursor()
	ws, err := h.dial(ctx, cursor)
	if err != nil {
		return outcome{}, err
	}
	opened := h.m.cfg.Now()
	// Passing ctx to each read would cost a registration per read.
	stop := context.AfterFunc(ctx, func() { _ = ws.CloseNow() })
	defer func() {
		stop()
		_ = ws.CloseNow()
	}()
	h.connected.Store(true)
	defer h.connected.Store(false)
	h.m.cfg.Log.Info("upstream connected", "host", h.name, "cursor", cursor)
	if cursor == state.NoSeq && h.followed {
		if err := h.tellGap(ctx, gapNoCursor); err != nil {
			return outcome{}, err
		}
	}
	h.followed = true

	c := newConnection(h, ws)
	ctx, cancel := context.WithCancel(ctx)
	c.workers.Go(func() { c.keepAlive(ctx) })
	if cursor == state.NoSeq {
		c.workers.Go(func() { c.findCursor(ctx) })
	}
	defer func() {
		cancel()
		c.workers.Wait()
	}()
	err = c.readAll(ctx)
	lasted := h.m.cfg.Now().Sub(opened)
	if c.silent.Load() {
		lasted -= h.m.ping + maxUnanswered*h.m.answer
	}
	return outcome{progressed: c.progressed, lasted: lasted}, err
}

// dial opens the WebSocket (F54) and checks that the server is not a relay
// (F56).
func (h *host) dial(ctx context.Context, cursor int64) (*websocket.Conn, error) {
	h.m.mu.Lock()
	noSSL := h.row.NoSSL
	h.m.mu.Unlock()
	url := "wss://" + h.name + path
	if noSSL {
		url = "ws://" + h.name + path
	}
	if cursor != state.NoSeq {
		url += "?cursor=" + strconv.FormatInt(cursor, 10)
	}
	ws, header, err := client.Dial(ctx, url, &websocket.DialOptions{
		HTTPClient:      h.m.client,
		HTTPHeader:      http.Header{"User-Agent": {userAgent}},
		CompressionMode: websocket.CompressionDisabled,
	}, nil)
	switch _, busy := errors.AsType[*client.Busy](err); {
	case busy, client.Refused(err):
		return nil, failed(failRefused, err)
	case err != nil:
		return nil, failed(failDial, err)
	case !h.listed && strings.Contains(strings.Join(header.Values("Server"), ","), relayMark):
		_ = ws.CloseNow()
		return nil, failed(failLoop, errors.New("the host is a relay"))
	}
	ws.SetReadLimit(-1) // connection.read bounds the memory and keeps the connection
	return ws, nil
}

// keepAlive closes a silent connection after two unanswered pings. Time spent
// processing a frame does not count, because nothing is read then
// (back-pressure).
func (c *connection) keepAlive(ctx context.Context) {
	if !c.m.wait(ctx, c.m.ping) {
		return
	}
	for unanswered := 0; unanswered < maxUnanswered; {
		seen := c.received.Load() // grows with each message, and within a large one
		answered := c.busy.Load()
		if !answered {
			var err error
			if answered, err = c.pinged(ctx); err != nil {
				return // the connection is broken, which the reader sees
			}
		}
		if !answered && c.received.Load() == seen {
			unanswered++
			continue
		}
		unanswered = 0
		if !c.m.wait(ctx, c.m.ping) {
			return
		}
	}
	c.silent.Store(true)
	_ = c.ws.CloseNow()
}

// pinged reports whether a ping is answered in time. It returns an error if the
// connection or ctx has ended.
//
// An overdue ping is not cancelled: the library closes the connection if a
// context ends during a write, and the reader would count it as lost. The ping
// expires later, so at most three are pending.
func (c *connection) pinged(ctx context.Context) (bool, error) {
	answered := make(chan error, 1)
	c.workers.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, 2*c.m.answer)
		defer cancel()
		answered <- c.ws.Ping(ctx)
	})
	select {
	case err := <-answered:
		if !errors.Is(err, context.DeadlineExceeded) {
			return err == nil, err
		}
	case <-c.m.cfg.After(c.m.answer):
	}
	return false, ctx.Err()
}
