package upstream

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// A connection on which nothing comes is dead after two pings.
func TestSilentConnection(t *testing.T) {
	o := newOrigin(t, func(o *origin) { o.deaf = true })
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	p.send(identity(t, 1, did('a'))) // it can send, and hears nothing
	r.at(o.name, 1)
	r.pinged()
	for range maxUnanswered {
		r.clock.end(t, answerWait)
	}
	r.until("silent", o.name, func(h HostStats) bool { return h.Failures[failSilent] == 1 && !h.Connected })
	p.close()
	r.clock.endPause(t, 1)
	if again := o.next(); again.cursor != "1" {
		t.Errorf("cursor %q", again.cursor)
	}
}

// F78: the time that it takes to notice a silence does not show that a connection worked.
func TestAConnectionThatWasAlwaysSilentIsAFailure(t *testing.T) {
	o := newOrigin(t, func(o *origin) { o.deaf = true })
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	defer o.next().close()
	r.pinged()
	r.clock.add(r.ping + maxUnanswered*r.answer)
	for range maxUnanswered {
		r.clock.end(t, answerWait)
	}
	r.until("a failure", o.name, func(h HostStats) bool { return h.FailuresInRow == 1 })
}

// stuckConn is a connection whose writes, once stuck is set, last until Close.
type stuckConn struct {
	net.Conn
	stuck, writing, closed atomic.Bool
}

func (c *stuckConn) Write(p []byte) (int, error) {
	if c.stuck.Load() {
		c.writing.Store(true)
		poll.Within(poll.Patience, c.closed.Load)
	}
	return c.Conn.Write(p)
}

func (c *stuckConn) Close() error {
	defer c.closed.Store(true)
	return c.Conn.Close()
}

// A ping that is still being written when its time is up is only unanswered. It
// does not end the connection.
func TestPingOverdueWhileWritten(t *testing.T) {
	o := newOrigin(t, func(o *origin) { o.deaf = true })
	conn := &stuckConn{}
	r := newRig(t, newMemory(t), []string{o.url()}, nil, func(m *Manager) {
		m.client.Transport = &http.Transport{DialContext: func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
			conn.Conn, err = new(net.Dialer).DialContext(ctx, network, addr)
			return conn, err
		}}
	})
	o.next()
	r.until("connected", o.name, func(h HostStats) bool { return h.Connected })
	conn.stuck.Store(true)
	r.pinged()
	poll.Until(t, "the ping's write", conn.writing.Load)
	r.clock.end(t, answerWait)
	poll.Until(t, "a second ping, or the end", func() bool { return r.clock.waiting(answerWait) > 0 || conn.closed.Load() })
	if conn.closed.Load() {
		t.Fatal("one unanswered ping has ended the connection")
	}
	r.clock.end(t, answerWait)
	poll.Until(t, "a pause", r.clock.paused)
	if h := r.of(o.name); h.Failures[failSilent] != 1 || h.Failures[failLost] != 0 {
		t.Errorf("failures: %v", h.Failures)
	}
}

// One answer in time makes two more possible.
func TestAnsweredPing(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	o.next()
	for range 6 {
		r.clock.end(t, pingInterval)
		poll.Until(t, "an answer", func() bool { return r.clock.waiting(pingInterval) >= 1 })
	}
	if h := r.of(o.name); !h.Connected {
		t.Errorf("%+v", h)
	}
}

// On a slow link, a frame can take longer than two pings. Its pieces show that the host is
// alive, but single bytes do not. Covers R4005.
func TestPiecesOfAFrameAreSignsOfLife(t *testing.T) {
	const size = 5*pieceBytes + 100
	for name, wrap := range map[string]func(io.Reader) io.Reader{
		"full reads":   func(r io.Reader) io.Reader { return r },
		"single bytes": iotest.OneByteReader,
	} {
		c := new(connection)
		got, err := c.appendAll(make([]byte, 0, 2*size), wrap(bytes.NewReader(make([]byte, size))))
		if signs := c.received.Load(); err != nil || len(got) != size || signs != 5 {
			t.Errorf("%s: %d signs of life in %d bytes, %v", name, signs, len(got), err)
		}
	}
}
