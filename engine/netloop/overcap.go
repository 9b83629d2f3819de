package netloop

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// requestWait is how long a refused connection has to send its request head. It is
	// short, because the connection occupies a descriptor meanwhile. requestBytes is
	// how much of the head is read: more than the longest head that is served.
	requestWait  = time.Second
	requestBytes = 144 << 10
	// layeredWait is requestWait and the time for a handshake.
	layeredWait = 2 * requestWait
	// acceptorWait is how much of each second the accept goroutines together may spend
	// waiting for the request heads of refused connections. They wait themselves only
	// when no descriptor is free to keep such a connection open in the background. New
	// connections queue in the kernel meanwhile.
	acceptorWait = 500 * time.Millisecond
)

// RefusalFunc returns the whole response to a connection that is not served. input is
// what the client sent in time, normally a request head. atCap is true at the connection
// cap or while Server.RefuseNew is on, and false when the process is out of descriptors.
// It is called on any goroutine.
type RefusalFunc func(input []byte, atCap bool) []byte

// SetRefusal makes the server read the request head of a connection that it
// refuses, and answer with f's response. Without it the server sends an empty
// 503 at once. It must be called before Serve.
func (s *Server) SetRefusal(f RefusalFunc) { s.lingers.refuser.respond = f }

// refuser answers connections that are not served.
type refuser struct {
	// Immutable once the server serves.
	respond RefusalFunc // nil for the fixed refusal

	// Guarded by mu: the use of acceptorWait.
	mu     sync.Mutex
	since  time.Time
	waited time.Duration
}

// answerInBackground sends the refusal and a FIN, on a goroutine of nc's own.
func (r *refuser) answerInBackground(nc net.Conn) {
	_ = nc.SetReadDeadline(time.Now().Add(requestWait))
	input := readHead(nc.Read)
	withDescriptor(nc, func(fd int) {
		if len(input) == 0 { // a stalled process misses the deadline with input waiting
			input = readHeadUntil(fd, time.Time{})
		}
		sendLast(fd, r.respond(input, true))
	})
}

// answerThrough is answerInBackground for a connection with layers, such as TLS. top is
// nc wrapped in those layers.
func (r *refuser) answerThrough(nc, top net.Conn) {
	_ = nc.SetDeadline(time.Now().Add(layeredWait))
	if input := readHead(top.Read); len(input) > 0 {
		response := []byte(refusal)
		if r.respond != nil {
			response = r.respond(input, true)
		}
		_ = nc.SetDeadline(time.Now().Add(requestWait))
		_, _ = top.Write(response)
		if c, ok := top.(interface{ CloseWrite() error }); ok {
			_ = c.CloseWrite()
		}
	}
	withDescriptor(nc, shutdownWrite)
}

// answer sends the refusal and a FIN, on an accept goroutine.
func (r *refuser) answer(fd int, atCap bool) {
	if r.respond == nil {
		sendLast(fd, []byte(refusal))
		return
	}
	start := time.Now()
	input := readHeadUntil(fd, start.Add(r.spend(start, 0)))
	r.spend(start, time.Since(start))
	// If no request has arrived, close without a response. The client may be a
	// browser's EventSource, which reconnects after a closed connection, but gives up
	// for good after a 503.
	if len(input) > 0 {
		sendLast(fd, r.respond(input, atCap))
	}
}

// spend counts d against acceptorWait and returns what is left of it.
func (r *refuser) spend(now time.Time, d time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) >= time.Second {
		r.since, r.waited = now, 0
	}
	r.waited += d
	return acceptorWait - r.waited
}

// readHead reads up to an empty line, an error or about requestBytes.
func readHead(read func([]byte) (int, error)) (input []byte) {
	const end, step = "\r\n\r\n", 4 << 10
	for len(input) < requestBytes {
		at := len(input)
		input = slices.Grow(input, step)
		n, err := read(input[at : at+step])
		input = input[:at+n]
		if err != nil || bytes.Contains(input[max(at-len(end), 0):], []byte(end)) {
			break
		}
	}
	return input
}

// readHeadUntil is readHead for a non-blocking descriptor. After the deadline it
// still reads what has arrived.
func readHeadUntil(fd int, deadline time.Time) []byte {
	return readHead(func(p []byte) (int, error) {
		n, err := unix.Read(fd, p)
		switch left := time.Until(deadline); {
		case n > 0:
			return n, nil
		case err == unix.EAGAIN && left > 0:
			_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(left.Milliseconds())+1)
			return 0, nil
		}
		return 0, io.EOF
	})
}
