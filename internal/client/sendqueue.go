package client

import (
	"net"
	"net/http/httptrace"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// sampleInterval is the time between two looks at a send queue. A dead connection may be
// noticed that much later.
const sampleInterval = 100 * time.Millisecond

// sendQueue reports the progress of a request that is already written. The kernel takes up to
// megabytes at once, which a slow link then carries for minutes, and no call returns meanwhile.
// But the queue shrinks as the peer acknowledges them. Only Linux and macOS show it.
type sendQueue struct {
	report func(bytes int) // immutable

	// Guarded by mu.
	mu      sync.Mutex
	socket  syscall.RawConn
	unacked int // at the last look
	timer   *time.Timer
	stopped bool
}

// watch starts to watch a request's connection, in place of an earlier one.
func (q *sendQueue) watch(info httptrace.GotConnInfo) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.socket = socketOf(info.Conn)
	q.unacked = 0
	if q.timer == nil {
		q.timer = time.AfterFunc(sampleInterval, q.sample)
	}
}

// socketOf returns the socket below any layers of TLS, or nil.
func socketOf(conn net.Conn) syscall.RawConn {
	switch conn := conn.(type) {
	case syscall.Conn:
		socket, _ := conn.SyscallConn() // nil after an error
		return socket
	case interface{ NetConn() net.Conn }:
		return socketOf(conn.NetConn())
	}
	return nil
}

// stop ends the reports. The connection may go on to serve another request.
func (q *sendQueue) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	if q.timer != nil {
		q.timer.Stop()
	}
}

func (q *sendQueue) sample() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped || q.socket == nil {
		return
	}
	q.timer.Reset(sampleInterval)
	// A closed socket, or a system that does not tell, shows no progress.
	_ = q.socket.Control(func(fd uintptr) {
		unacked, err := platform.UnackedBytes(fd)
		if err != nil {
			return
		}
		// A queue that grows proves nothing: a dead connection takes writes too.
		if unacked < q.unacked {
			q.report(q.unacked - unacked)
		}
		q.unacked = unacked
	})
}
