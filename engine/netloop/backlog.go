package netloop

import (
	"net"
	"sync/atomic"
	"syscall"
)

// longBacklog is the length from which a listener's accept queue counts as long; see
// AcceptIsBehind. It is about as many connections as are accepted in a millisecond.
const longBacklog = 32

// backlogs are the atomic figures of all TCP listeners' accept queues.
type backlogs struct {
	long      atomic.Int32 // listeners with a long queue
	limit     atomic.Int64 // of the queue that overflowed last
	overflows atomic.Int64
}

// Overflows describes the accept queues that were full. Only Linux reports them,
// and only for TCP.
type Overflows struct {
	// Count is how many packets of new connections the kernel has dropped, since
	// the listeners were opened. Clients repeat them after a second or more.
	Count int64
	// QueueLimit is the size of the queue that overflowed last, in connections.
	QueueLimit int64
}

// Overflows returns the counter. It includes an overflow once the server has
// accepted the next connection.
func (s *Server) Overflows() Overflows {
	return Overflows{Count: s.backlogs.overflows.Load(), QueueLimit: s.backlogs.limit.Load()}
}

// backlog tracks one TCP listener's accept queue. Owned by its accept goroutine.
type backlog struct {
	raw   syscall.RawConn // nil for other listeners
	all   *backlogs
	long  bool
	drops uint32 // already counted
}

func newBacklog(ln net.Listener, all *backlogs) *backlog {
	b := &backlog{all: all}
	if tcp, ok := ln.(*net.TCPListener); ok {
		b.raw, _ = tcp.SyscallConn()
	}
	return b
}

// measure reads the queue's length. It must follow each accept.
func (b *backlog) measure() {
	if b.raw == nil {
		return
	}
	_ = b.raw.Control(func(fd uintptr) {
		length, limit := acceptQueue(int(fd))
		b.set(length >= longBacklog)
		// Count drops only if the queue was full before this accept. A full queue holds
		// limit+1 connections, and one has just been accepted. The drop counter alone
		// does not prove an overflow, because it also counts damaged packets.
		if limit > 0 && length >= limit {
			b.countDrops(int(fd), limit)
		}
	})
}

func (b *backlog) countDrops(fd, limit int) {
	drops, known := socketDrops(fd)
	if !known || drops == b.drops {
		return
	}
	b.all.limit.Store(int64(limit))
	b.all.overflows.Add(int64(drops - b.drops))
	b.drops = drops
}

func (b *backlog) set(long bool) {
	switch {
	case long && !b.long:
		b.all.long.Add(1)
	case !long && b.long:
		b.all.long.Add(-1)
	}
	b.long = long
}

// AcceptIsBehind reports whether many connections wait for the server to accept
// them. It also works after c has closed.
func (c *conn) AcceptIsBehind() bool { return c.r.srv.backlogs.long.Load() > 0 }
