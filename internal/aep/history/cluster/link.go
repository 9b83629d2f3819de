package cluster

import (
	"errors"
	"math/rand/v2"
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
	// unheardBeats is for how many intervals a heartbeat may wait while bytes only arrive. Its
	// answer may be behind them: another node's largest commit takes 17 s at 2 Mbit/s.
	unheardBeats = 15
)

var (
	errQuiet   = errors.New("no bytes have moved for 4 s")
	errUnheard = errors.New("bytes arrive, but nothing that is sent reaches the server")
	errGivenUp = errors.New("the node is stopping, and waits no longer")
)

// netLink is the way to NATS, across all connections.
type netLink struct {
	// interrupted is set when a connection ends, and when a heartbeat fails.
	interrupted atomic.Bool
	// isGivenUp ends the connection at its next sample, and allows no other.
	isGivenUp atomic.Bool
	// patience is how many samples the heartbeat that is on its way may take, or 0 without one.
	patience atomic.Int64
	// hasReceipt is set when a server confirms a part of an atomic batch, or a heartbeat ends.
	hasReceipt atomic.Bool
	// commits counts unpacked bytes, and fetches those of messages.
	commits, fetches gauge
}

// expectAnswer has the connection dropped if a heartbeat stays unanswered, and nothing else shows
// that the server gets what is sent (R4405).
func (k *netLink) expectAnswer(interval time.Duration) (end func()) {
	k.patience.Store(max(int64(unheardBeats*interval/sampleInterval), quietSamples))
	return func() {
		k.patience.Store(0)
		k.hasReceipt.Store(true)
	}
}

// Dial implements nats.CustomDialer.
func (k *netLink) Dial(network, address string) (net.Conn, error) {
	if k.isGivenUp.Load() {
		return nil, errGivenUp
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	hosts, _ := net.LookupHost(host)
	if len(hosts) == 0 {
		hosts = []string{host} // the dial reports why
	}
	conn, err := dialAny(hosts, func(host string, timeout time.Duration) (net.Conn, error) {
		return net.DialTimeout(network, net.JoinHostPort(host, port), timeout)
	})
	if err != nil {
		return nil, err
	}
	c := &watchedConn{Conn: conn, link: k, socket: conn.(*net.TCPConn), closed: make(chan struct{})}
	go c.watch()
	return c, nil
}

// dialAny tries a name's addresses in random order, and divides one timeout among them. The
// client does that only for its own dialer, and package net gives each address at least 2 s.
// The last address gets the whole timeout, because a share may be less than a round trip.
func dialAny(hosts []string, dial func(host string, timeout time.Duration) (net.Conn, error)) (conn net.Conn, err error) {
	timeout := nats.DefaultTimeout / time.Duration(len(hosts))
	for tried, i := range rand.Perm(len(hosts)) {
		if tried == len(hosts)-1 {
			timeout = nats.DefaultTimeout
		}
		conn, err = dial(hosts[i], timeout)
		if err == nil {
			break
		}
	}
	return conn, err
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
	dropped atomic.Pointer[error]
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.hasRead.Store(true)
	}
	if why := c.dropped.Load(); err != nil && why != nil {
		err = *why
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
	var quiet, unheard int64
	for backlog := 0; ; {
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
		unheard++
		patience := c.link.patience.Load()
		if c.link.hasReceipt.Swap(false) || isDraining || patience == 0 {
			unheard = 0
		}
		switch {
		case c.link.isGivenUp.Load():
			c.drop(errGivenUp)
			return
		case quiet >= quietSamples:
			c.drop(errQuiet)
			return
		case unheard > patience:
			c.drop(errUnheard)
			return
		}
	}
}

func (c *watchedConn) drop(why error) {
	c.dropped.Store(&why)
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
