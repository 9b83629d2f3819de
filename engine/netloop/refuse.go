package netloop

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// refusal is the answer to a connection over the cap unless SetRefusal was
// called (RFC 9110, 15.6.4 and 10.2.3).
const refusal = "HTTP/1.1 503 Service Unavailable\r\n" +
	"Retry-After: 1\r\n" +
	"Connection: close\r\n" +
	"Content-Length: 0\r\n\r\n"

const (
	// lingerTime is how long a socket that the peer still sends to is kept
	// after our FIN. Closing it at once would send a RST, which may overtake
	// what the peer has not read yet (RFC 9112, 9.6).
	lingerTime = time.Second
	// lingerBytes bounds the input that is discarded during lingerTime, so that a fast
	// sender cannot keep a goroutine busy.
	lingerBytes = 1 << 20
	// arrivedBytes bounds the input that is discarded at once before a close, since
	// that blocks an event loop or an accept goroutine.
	arrivedBytes = 256 << 10
	// refuseBurst is how many connections are accepted and refused using the spare
	// descriptor before the accept goroutine backs off again.
	refuseBurst = 64
)

// sendLast writes a short response and a FIN. It does not block: the send buffer
// of a new socket is empty.
func sendLast(fd int, response []byte) {
	_, _ = writeSocket(fd, response)
	shutdownWrite(fd)
}

// withDescriptor calls f with the descriptor of nc, unless nc is closed.
func withDescriptor(nc net.Conn, f func(fd int)) {
	if sc, ok := nc.(syscall.Conn); ok {
		if rc, err := sc.SyscallConn(); err == nil {
			_ = rc.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// lingerers keeps sockets open for a short time after their connection has ended, and
// discards what the peer still sends, so that the close does not become a reset. At
// most cap(slots) sockets linger, each for at most lingerTime and lingerBytes. Any
// further socket is closed at once.
type lingerers struct {
	slots   chan struct{}
	wait    sync.WaitGroup
	refuser refuser

	// Guarded by mu.
	mu      sync.Mutex
	stopped bool
	conns   map[net.Conn]struct{}
}

func newLingerers(slots int) *lingerers {
	return &lingerers{slots: make(chan struct{}, slots), conns: map[net.Conn]struct{}{}}
}

// refuse answers nc and closes it such that the peer can read the answer. It
// takes nc over and blocks for acceptorWait at most.
func (l *lingerers) refuse(nc net.Conn, d *listenerGroup) {
	if len(d.Layers) > 0 {
		l.refuseLayered(nc, d)
		return
	}
	if l.refuser.respond != nil && l.take() {
		l.linger(nc, l.refuser.answerInBackground)
		return
	}
	finished := true
	withDescriptor(nc, func(fd int) {
		l.refuser.answer(fd, true)
		_, finished = discardInput(fd, make([]byte, 4<<10), arrivedBytes)
	})
	if finished || !l.take() {
		_ = nc.Close()
		return
	}
	l.linger(nc, nil)
}

// refuseLayered answers and closes a refused connection whose listener has layers such as
// TLS. The handshake needs a goroutine, and their number is limited. At that limit nc is
// closed without an answer, and the client retries.
func (l *lingerers) refuseLayered(nc net.Conn, d *listenerGroup) {
	if !l.take() {
		_ = nc.Close()
		return
	}
	l.linger(nc, func(nc net.Conn) { l.refuser.answerThrough(nc, d.wrap(nc)) })
}

// adopt takes ownership of fd and lets it linger. It does not block.
func (l *lingerers) adopt(fd int) {
	f := os.NewFile(uintptr(fd), "lingering")
	if !l.take() {
		_ = f.Close()
		return
	}
	nc, err := net.FileConn(f)
	_ = f.Close()
	if err != nil {
		<-l.slots
		return
	}
	l.linger(nc, nil)
}

func (l *lingerers) take() bool {
	select {
	case l.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// linger calls answer unless it is nil, discards what nc receives until its end,
// then gives the slot back.
func (l *lingerers) linger(nc net.Conn, answer func(net.Conn)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		_ = nc.Close()
		<-l.slots
		return
	}
	l.conns[nc] = struct{}{}
	l.wait.Go(func() {
		if answer != nil {
			answer(nc)
		}
		_ = nc.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.Copy(io.Discard, io.LimitReader(nc, lingerBytes))
		_ = nc.Close()
		l.mu.Lock()
		delete(l.conns, nc)
		l.mu.Unlock()
		<-l.slots
	})
}

// stop closes all lingering sockets and admits no more.
func (l *lingerers) stop() {
	l.mu.Lock()
	l.stopped = true
	for nc := range l.conns {
		_ = nc.Close()
	}
	l.mu.Unlock()
	l.wait.Wait()
}

// prepareClose prepares an orderly close: input that nobody will read is discarded, since
// closing with unread input sends a RST and drops what the kernel has yet to send (RFC
// 1122, 4.2.2.13). If there was input and the peer has not finished sending, a duplicate
// of the descriptor stays open briefly to discard the rest. Loop only, before c's
// descriptor is closed.
func (s *Server) prepareClose(c *conn) {
	n, finished := discardInput(c.fd, c.r.discardBuffer(), arrivedBytes)
	if finished || n == 0 {
		return
	}
	fd, err := duplicate(c.fd)
	if err != nil {
		return
	}
	shutdownWrite(fd)
	s.lingers.adopt(fd)
}

// spare is a reserved descriptor. When the process runs out, closing it allows
// one connection at a time to be accepted and refused.
type spare struct {
	// Guarded by mu.
	mu sync.Mutex
	fd int // -1 when there is none
}

func (p *spare) fill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fillLocked()
}

func (p *spare) fillLocked() {
	if p.fd < 0 {
		if fd, err := openSpare(); err == nil {
			p.fd = fd
		}
	}
}

func (p *spare) empty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.emptyLocked()
}

func (p *spare) emptyLocked() {
	if p.fd >= 0 {
		closeDescriptor(p.fd)
		p.fd = -1
	}
}

// refuseWaiting accepts and refuses connections that wait in ln and returns how
// many.
func (p *spare) refuseWaiting(ln net.Listener, d *listenerGroup, r *refuser) (n int64) {
	sc, ok := ln.(syscall.Conn)
	if !ok {
		return 0
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.emptyLocked()
	scratch := make([]byte, 4<<10)
	_ = rc.Control(func(lfd uintptr) {
		for n < refuseBurst {
			fd, err := acceptNow(int(lfd))
			if err != nil {
				return
			}
			if len(d.Layers) == 0 { // a handshake would hold up accepting
				r.answer(fd, false)
			}
			discardInput(fd, scratch, arrivedBytes)
			closeDescriptor(fd)
			n++
		}
	})
	p.fillLocked()
	return n
}
