package netloop

import (
	"net"
	"sync/atomic"
	"syscall"
)

// longBacklog is about as many connections as are accepted in a millisecond.
const longBacklog = 32

// backlog tracks whether one TCP listener's accept queue is long. Owned by its
// accept goroutine.
type backlog struct {
	raw   syscall.RawConn // nil for other listeners
	count *atomic.Int32   // of the server's listeners with a long queue
	long  bool
}

func newBacklog(ln net.Listener, count *atomic.Int32) *backlog {
	b := &backlog{count: count}
	if tcp, ok := ln.(*net.TCPListener); ok {
		b.raw, _ = tcp.SyscallConn()
	}
	return b
}

// measure reads the queue's length.
func (b *backlog) measure() {
	if b.raw == nil {
		return
	}
	_ = b.raw.Control(func(fd uintptr) { b.set(acceptQueue(int(fd)) >= longBacklog) })
}

func (b *backlog) set(long bool) {
	switch {
	case long && !b.long:
		b.count.Add(1)
	case !long && b.long:
		b.count.Add(-1)
	}
	b.long = long
}

// AcceptIsBehind reports whether many connections wait for the server to accept
// them. It also works after c has closed.
func (c *conn) AcceptIsBehind() bool { return c.r.srv.backlogs.Load() > 0 }
