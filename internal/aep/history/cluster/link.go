package cluster

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// pingInterval makes the server send something on an idle connection.
	pingInterval = time.Second
	// A connection is dropped when quietSamples in a row show no bytes moving, which takes 4 s.
	// Samples are counted, and not time, so that a pause of this process does not count.
	sampleInterval = 250 * time.Millisecond
	quietSamples   = 16
	// minBacklogBytes is more than pings and requests leave in a send queue. The kernel of a
	// server that hangs still takes those.
	minBacklogBytes = 4 << 10
)

var errQuiet = errors.New("no bytes have moved for 4 s")

// netLink is the way to NATS, across all connections.
type netLink struct {
	// interrupted is set when a connection ends, and when a heartbeat fails.
	interrupted atomic.Bool
	// commits counts unpacked bytes, and fetches those of messages.
	commits, fetches gauge
}

// Dial implements nats.CustomDialer.
func (k *netLink) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, nats.DefaultTimeout)
	if err != nil {
		return nil, err
	}
	c := &watchedConn{Conn: conn, link: k, socket: conn.(*net.TCPConn), closed: make(chan struct{})}
	go c.watch()
	return c, nil
}

// watchedConn is a connection that closes itself when no bytes move in either direction (R4404).
// The client's own limits cannot tell slow from dead: its pings wait behind a commit, and its
// deadline for a write ignores progress.
type watchedConn struct {
	net.Conn
	link    *netLink
	socket  *net.TCPConn
	closed  chan struct{}
	closing sync.Once

	// Atomic.
	hasRead atomic.Bool // since the last sample
	dropped atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.hasRead.Store(true)
	}
	if err != nil && c.dropped.Load() {
		err = errQuiet
	}
	return n, err
}

func (c *watchedConn) Close() error {
	c.closing.Do(func() {
		c.link.interrupted.Store(true)
		close(c.closed)
	})
	return c.Conn.Close()
}

func (c *watchedConn) watch() {
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for quiet, backlog := 0, 0; quiet < quietSamples; {
		select {
		case <-c.closed:
			return
		case <-ticker.C:
		}
		// A queue that grows proves nothing: a dead connection takes writes too.
		previous := backlog
		backlog = c.unackedBytes()
		isDraining := previous >= minBacklogBytes && backlog < previous
		quiet++
		if c.hasRead.Swap(false) || isDraining {
			quiet = 0
		}
	}
	c.dropped.Store(true)
	// Discard what is unsent. The kernel would deliver it when the link returns, even minutes
	// later, and behind an erasure.
	_ = c.socket.SetLinger(0) // fails only if it is closed
	_ = c.Close()
}

// unackedBytes returns the length of the send queue, or 0 if the system does not tell.
func (c *watchedConn) unackedBytes() (n int) {
	if raw, err := c.socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = platform.UnackedBytes(fd) })
	}
	return n
}

const (
	// transferTime is how long a commit or a fetch should take. Heartbeats wait behind it, and a
	// server drops a client for which it has queued more than 10 s of the link.
	transferTime = time.Second
	// firstTransferBytes applies until the link has shown more or less.
	firstTransferBytes = 1 << 20
	minTransferBytes   = 32 << 10
	maxTransferBytes   = 64 << 20
)

// gauge knows how many bytes a link carries in transferTime (R4403). The zero value is ready.
//
// A transfer's time includes a round trip and the servers' syncs, so its rate is only a lower
// bound, and a poor one if it is small. So a quick transfer only ever raises the limit. Distance
// then costs nothing: after 1 MiB in 100 ms, the limit is 10 MiB.
type gauge struct{ limit atomic.Int64 }

func (g *gauge) bytes() int64 {
	if limit := g.limit.Load(); limit != 0 {
		return limit
	}
	return firstTransferBytes
}

// note takes a transfer of so many bytes. Of two concurrent calls, either may count.
func (g *gauge) note(bytes int, took time.Duration, isComplete bool) {
	shown := int64(min(float64(bytes)*transferTime.Seconds()/max(took, time.Microsecond).Seconds(), maxTransferBytes))
	switch {
	case took > transferTime:
		g.limit.Store(max(min(shown, g.bytes()), minTransferBytes))
	case isComplete && shown > g.bytes():
		g.limit.Store(shown)
	}
}
