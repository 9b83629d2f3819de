package fleetload

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

const (
	// With loopback's own buffers and segments, the kernel would take a reader's whole
	// backlog, and no server would have to wait. These are a slow link's.
	linkReceiveBytes = 32 << 10
	linkSegmentBytes = 1460

	// linkBurstBytes is how much a slow reader takes between two pauses.
	linkBurstBytes = 32 << 10
)

// linkKey is the key of a link's bytes a second, an int, in the readers' context.
type linkKey struct{}

// withLink slows down the connections that are dialled with the result. 0 is no limit.
func withLink(ctx context.Context, bytesPerSecond int) context.Context {
	return context.WithValue(ctx, linkKey{}, bytesPerSecond)
}

// dialLink connects over the link of ctx. The end of ctx resets the connection, as a
// load balancer would, which also leaves no port in TIME_WAIT.
func dialLink(ctx context.Context, addr string) (net.Conn, error) {
	bytesPerSecond, _ := ctx.Value(linkKey{}).(int)
	dialer := net.Dialer{KeepAlive: -1}
	if bytesPerSecond > 0 {
		dialer.Control = narrowSocket
	}
	socket, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	_ = socket.(*net.TCPConn).SetLinger(0)
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	if bytesPerSecond > 0 {
		socket = newSlowConn(socket, bytesPerSecond)
	}
	return socket, nil
}

// narrowSocket must run before the socket connects, because TCP announces both sizes then.
func narrowSocket(_, _ string, socket syscall.RawConn) error {
	var bufferErr, segmentErr error
	err := socket.Control(func(fd uintptr) {
		bufferErr = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, linkReceiveBytes)
		segmentErr = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, linkSegmentBytes)
	})
	return errors.Join(err, bufferErr, segmentErr)
}

// slowConn reads at most one burst in each interval. Like a link, it cannot make up for
// the time in which it was idle. One goroutine may read.
type slowConn struct {
	net.Conn
	interval time.Duration

	leftBytes int       // of the current burst
	next      time.Time // when the next may begin
}

func newSlowConn(conn net.Conn, bytesPerSecond int) *slowConn {
	return &slowConn{Conn: conn, interval: linkBurstBytes * time.Second / time.Duration(bytesPerSecond)}
}

func (c *slowConn) Read(p []byte) (int, error) {
	if c.leftBytes == 0 {
		time.Sleep(time.Until(c.next))
		c.next = time.Now().Add(c.interval)
		c.leftBytes = linkBurstBytes
	}
	n, err := c.Conn.Read(p[:min(len(p), c.leftBytes)])
	c.leftBytes -= n
	return n, err
}
