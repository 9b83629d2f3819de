package floor

import (
	"log"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxBacklogBytes is how far a consumer may fall behind.
const maxBacklogBytes = 64 << 20

// consumer is one consumer's connection. Owned by its thread.
type consumer struct {
	fd     int
	topic  string
	at     int      // its place in its group
	unsent [][]byte // backlog: not yet written, shared, immutable
	size   int      // bytes of unsent
	broken bool
}

// writeAll writes the same frames to a group of consumers. frames is shared and
// immutable, and may be kept in backlogs.
func (t *thread) writeAll(group []*consumer, frames []byte) {
	for _, c := range group {
		if c.size > 0 {
			t.owe(c, frames)
			continue
		}
		if n, errno := write(c.fd, frames); n != len(frames) {
			t.short(c, frames, n, errno)
		}
	}
}

// write is write(2) that bypasses the scheduler. The descriptor never blocks.
func write(fd int, b []byte) (n int, errno syscall.Errno) {
	r, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	runtime.KeepAlive(b)
	if errno != 0 {
		return 0, errno
	}
	return int(r), 0
}

// short handles a short write of n bytes.
func (t *thread) short(c *consumer, frames []byte, n int, errno syscall.Errno) {
	switch errno {
	case 0, unix.EAGAIN, unix.EINTR:
		t.owe(c, frames[n:])
		if errno == unix.EINTR {
			t.finish(c)
		}
	default:
		t.breakOff(c)
	}
}

// owe puts frames at the end of a backlog.
func (t *thread) owe(c *consumer, frames []byte) {
	if c.broken {
		return
	}
	if c.size == 0 {
		t.behind++
	}
	c.unsent = append(c.unsent, frames)
	c.size += len(frames)
	if c.size > maxBacklogBytes {
		log.Printf("floor: disconnect a consumer that is %d bytes behind", c.size)
		t.breakOff(c)
	}
}

// finish writes the backlog until it is empty or the socket is full.
// Edge-triggered epoll only reports a socket again after it was full.
func (t *thread) finish(c *consumer) {
	for len(c.unsent) > 0 && !c.broken {
		n, errno := write(c.fd, c.unsent[0])
		c.size -= n
		if n == len(c.unsent[0]) {
			c.unsent[0] = nil
			c.unsent = c.unsent[1:]
			continue
		}
		c.unsent[0] = c.unsent[0][n:]
		switch errno {
		case 0, unix.EINTR:
		case unix.EAGAIN:
			return
		default:
			t.breakOff(c)
		}
	}
	if len(c.unsent) == 0 && !c.broken {
		c.unsent = nil
		t.behind--
	}
}

// breakOff marks a consumer to be dropped after the pass.
func (t *thread) breakOff(c *consumer) {
	if c.broken {
		return
	}
	c.broken = true
	if c.size > 0 {
		t.behind--
	}
	c.unsent, c.size = nil, 0
	t.broken = append(t.broken, c)
}

// sweep drops the broken consumers. Closing takes them out of the epoll set.
func (t *thread) sweep() {
	for i, c := range t.broken {
		t.broken[i] = nil
		g := t.groups[c.topic]
		last := g[len(g)-1]
		g[c.at], last.at = last, c.at
		g[len(g)-1] = nil
		t.groups[c.topic] = g[:len(g)-1]
		if len(g) == 1 {
			delete(t.groups, c.topic)
		}
		delete(t.byFD, c.fd)
		_ = unix.Close(c.fd)
	}
	t.broken = t.broken[:0]
}

// look waits up to the given milliseconds for sockets that are writable again
// or broken, and goes on with their backlogs.
func (t *thread) look(milliseconds int) {
	n, err := unix.EpollWait(t.poll, t.ready[:], milliseconds)
	if err != nil {
		return
	}
	for i := range t.ready[:n] {
		e := &t.ready[i]
		c := t.byFD[int(e.Fd)]
		switch {
		case c == nil: // the eventfd: every write is an edge, so it needs no read
		case e.Events&(unix.EPOLLHUP|unix.EPOLLERR|unix.EPOLLRDHUP) != 0:
			t.breakOff(c)
		case c.size > 0:
			t.finish(c)
		}
	}
	t.sweep()
}
