package fleetload

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/bench/server"
)

// endlessConn always has more to read.
type endlessConn struct{ net.Conn }

func (endlessConn) Read(p []byte) (int, error) { return len(p), nil }

func TestASlowLinkKeepsItsRateEvenAfterItWasIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytesPerSecond = 4 * linkBurstBytes
		conn := newSlowConn(endlessConn{}, bytesPerSecond)
		for range 2 {
			began := time.Now()
			_, err := io.ReadFull(conn, make([]byte, linkBurstBytes+3*bytesPerSecond))
			if took := time.Since(began); err != nil || took != 3*time.Second {
				t.Errorf("%v after %v", err, took)
			}
			time.Sleep(time.Minute)
		}
	})
}

// linkCounter is a server that counts the attempts of readers with a slow link.
type linkCounter struct {
	resumer
	slow atomic.Int64
}

func (l *linkCounter) follow(ctx context.Context, at *server.Server, r *reader) error {
	conn, err := dialLink(ctx, at.Addr)
	if err != nil {
		return err
	}
	if slow, ok := conn.(*slowConn); ok && isNarrow(slow.Conn.(*net.TCPConn)) {
		l.slow.Add(1)
	}
	return l.resumer.follow(ctx, at, r)
}

func isNarrow(conn *net.TCPConn) (narrow bool) {
	socket, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	_ = socket.Control(func(fd uintptr) {
		buffer, _ := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
		segment, _ := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG)
		narrow = buffer == 2*linkReceiveBytes && segment <= linkSegmentBytes // Linux doubles the buffer
	})
	return narrow
}

func TestOnlyTheCrowdComesBackOverSlowLinks(t *testing.T) {
	t.Parallel()
	f := func(c string, b Backlog, want int) {
		t.Helper()
		links := &linkCounter{resumer: new(cursorRelay)}
		_, err := playBacklog(t, c, "sluice", b, links)
		if got := links.slow.Load(); err != nil || got != int64(want) {
			t.Errorf("%s: %d slow links, want %d: %v", c, got, want, err)
		}
	}
	f(caseCrowd, QuickReturn.Crowd, QuickReturn.Crowd.Readers)
	f(caseLarge, QuickReturn.Large, 0)
}
