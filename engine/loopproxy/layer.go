package loopproxy

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/proxyproto"
	"github.com/sluice-relay/sluice/engine/loop"
)

const (
	// headerTimeout is the least that the specification allows, so that it ends
	// within a shutdown, which does not see these connections.
	headerTimeout = 3 * time.Second
	// warnEvery spaces the warnings about refusals; the others are debug lines.
	warnEvery = time.Minute
)

var (
	errUntrusted = errors.New("the peer is not a trusted proxy")
	errTimeout   = errors.New("no complete PROXY header in time")
)

// Config configures a Layer.
type Config struct {
	// Trusts reports whether a peer may connect. The address of one on a Unix socket
	// is the zero value. Called by any goroutine.
	Trusts func(netip.Addr) bool
	// Log is told of refusals; nil discards that.
	Log *slog.Logger
}

// Stats counts the connections that were refused.
type Stats struct {
	Untrusted int64
	Invalid   int64 // the header was missing or malformed
	TimedOut  int64
}

// Layer is the PROXY protocol for the listeners of one server.
type Layer struct {
	// Immutable after construction.
	cfg Config

	// Atomic.
	untrusted, invalid, timedOut atomic.Int64
	nextWarning                  atomic.Int64 // Unix seconds
}

// New returns a layer.
func New(cfg Config) *Layer {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return &Layer{cfg: cfg}
}

// Stats returns the counters.
func (y *Layer) Stats() Stats {
	return Stats{Untrusted: y.untrusted.Load(), Invalid: y.invalid.Load(), TimedOut: y.timedOut.Load()}
}

// Accept implements netloop.Layer. Loop only.
func (y *Layer) Accept(l *loop.Loop, t loop.Socket, next loop.SocketFunc) loop.Handler {
	if !y.cfg.Trusts(t.RemoteAddr().Addr()) {
		y.note(l, t, &y.untrusted, errUntrusted)
		return nil
	}
	o := &opening{y: y, loop: l, next: next}
	c := &conn{Socket: t, remote: t.RemoteAddr(), opening: o}
	o.timer.Fire = func() { c.refuse(&y.timedOut, errTimeout) }
	l.Schedule(&o.timer, l.Now().Add(headerTimeout))
	return c
}

// note counts and logs a refusal. The peer is told nothing, so the log is where
// an operator finds a wrong setting.
func (y *Layer) note(l *loop.Loop, t loop.Socket, reason *atomic.Int64, err error) {
	reason.Add(1)
	log, now := y.cfg.Log.Debug, l.Now()
	if at := y.nextWarning.Load(); now.Unix() >= at && y.nextWarning.CompareAndSwap(at, now.Add(warnEvery).Unix()) {
		log = y.cfg.Log.Warn
	}
	log("connection refused on a listener with the PROXY protocol", "peer", t.RemoteAddr(), "error", err)
}

// Wrap implements netloop.Layer.
func (y *Layer) Wrap(nc net.Conn) net.Conn {
	var peer netip.Addr
	if tcp, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		peer = tcp.AddrPort().Addr().Unmap()
	}
	if !y.cfg.Trusts(peer) {
		return &blockingConn{Conn: nc, err: errUntrusted}
	}
	return &blockingConn{Conn: nc}
}

// blockingConn skips the header in its first Read.
type blockingConn struct {
	net.Conn
	input   []byte // the start of the header, then what came with it
	skipped bool
	err     error
}

func (b *blockingConn) Read(p []byte) (n int, err error) {
	for b.err == nil && !b.skipped {
		if n, b.err = b.Conn.Read(p); b.err == nil {
			b.input = append(b.input, p[:n]...)
			_, n, b.err = proxyproto.Parse(b.input)
			b.input, b.skipped = b.input[n:], n > 0
		}
	}
	switch {
	case b.err != nil:
		return 0, b.err
	case len(b.input) == 0:
		return b.Conn.Read(p)
	}
	n = copy(p, b.input)
	b.input = b.input[n:]
	return n, nil
}
