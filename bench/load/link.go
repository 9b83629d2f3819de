//go:build linux

package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"syscall"
)

const (
	// recordBytes is more than the plaintext of a record that an earlier read left
	// incomplete. A read buffer must be larger.
	recordBytes = 18 << 10

	// sealBytes is the plaintext of one write under TLS.
	sealBytes = 64 << 10
)

// link is a socket, with TLS or without.
type link struct {
	fd      int32
	tls     *session // nil without TLS
	arrival *arrival // nil unless its arrivals are timed
}

// session is TLS on a socket that never blocks. It is the net.Conn under its own
// tls.Conn. crypto/tls cannot resume a handshake after a read error, so that runs
// in a coroutine. Afterwards it forgets a temporary error, such as EAGAIN.
type session struct {
	net.Conn // nil; crypto/tls only reads and writes
	conn     *tls.Conn
	records  records // reads in place of conn once it has keys
	resumes  bool    // the client has a session cache

	in     []byte // ciphertext, borrowed during a call
	out    []byte // ciphertext that the kernel has not taken
	sealed int    // plaintext in out that send has not reported
	err    error  // ends the handshake or the input

	// Set during the handshake.
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// newLink returns a link that speaks TLS unless config is nil.
func newLink(fd int, config *tls.Config) link {
	l := link{fd: int32(fd)}
	if config != nil {
		l.tls = new(session)
		config, l.tls.resumes = config.Clone(), config.ClientSessionCache != nil
		config.KeyLogWriter = &l.tls.records
		l.tls.conn = tls.Client(l.tls, config)
	}
	return l
}

func (s *session) Read(p []byte) (int, error) {
	for len(s.in) == 0 {
		if s.yield == nil {
			return 0, syscall.EAGAIN
		}
		if !s.yield(struct{}{}) {
			return 0, net.ErrClosed
		}
	}
	n := copy(p, s.in)
	s.in = s.in[n:]
	return n, nil
}

func (s *session) Write(p []byte) (int, error) {
	s.out = append(s.out, p...)
	return len(p), nil
}

// establish advances the connect and the TLS handshake, and reports whether both
// are done. buf is scratch space.
func (l *link) establish(buf []byte) (bool, error) {
	if err := connected(int(l.fd)); err != nil || l.tls == nil {
		return err == nil, err
	}
	s := l.tls
	if s.resume == nil {
		s.resume, s.stop = iter.Pull(func(yield func(struct{}) bool) {
			s.yield = yield
			s.err = s.conn.Handshake()
			s.yield = nil
		})
	}
	for {
		if _, waits := s.resume(); !waits {
			break
		}
		n, e := 0, l.flush()
		if e == 0 {
			n, e = rawRead(int(l.fd), buf)
		}
		switch {
		case e == syscall.EAGAIN:
			return false, nil
		case e != 0:
			return false, fmt.Errorf("%w: TLS: %w", ErrRefused, e)
		case n == 0:
			return false, fmt.Errorf("%w: TLS: closed by the server", ErrRefused)
		}
		s.in = buf[:n]
	}
	if s.err != nil {
		return false, fmt.Errorf("%w: %w", ErrRefused, s.err)
	}
	if e := l.flush(); e != 0 {
		return false, fmt.Errorf("%w: TLS: %w", ErrRefused, e)
	}
	// A server sends tickets with its handshake only to a client that has a cache.
	// conn may then have buffered them, so it must go on reading.
	if !s.resumes && len(s.in) == 0 && s.conn.ConnectionState().CipherSuite == tls.TLS_AES_128_GCM_SHA256 {
		if err := s.records.start(); err != nil {
			return false, fmt.Errorf("%w: TLS: %w", ErrRefused, err)
		}
	}
	// Session tickets may be left in buf.
	s.in = append([]byte(nil), s.in...)
	s.resume = nil
	s.stop = nil
	return true, nil
}

// abandon ends an unfinished TLS handshake (LOAD-6).
func (l *link) abandon() {
	if s := l.tls; s != nil && s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

// close resets the connection.
func (l *link) close() {
	l.abandon()
	closeReset(int(l.fd))
}

// recv is like rawRead. more reports that the socket may not be drained. Under
// TLS, scratch is as large as buf.
func (l *link) recv(buf, scratch []byte) (n int, more bool, e syscall.Errno) {
	s := l.tls
	if s == nil {
		n, e = l.read(buf)
		return n, n == len(buf), e
	}
	for n == 0 {
		switch {
		case errors.Is(s.err, io.EOF):
			return 0, false, 0
		case s.err != nil:
			return 0, false, syscall.EBADMSG
		case len(s.in) > 0: // left by the handshake
			more = true
		default:
			room, kept := len(buf)-recordBytes, copy(scratch, s.records.partial)
			got, e := l.read(scratch[kept : kept+room])
			if e != 0 || got == 0 {
				return 0, false, e
			}
			s.in, more = scratch[:kept+got], got == room
		}
		n = s.open(buf)
	}
	return n, more || s.err != nil, 0
}

func (l *link) read(b []byte) (int, syscall.Errno) {
	if l.arrival != nil {
		return l.arrival.read(int(l.fd), b)
	}
	return rawRead(int(l.fd), b)
}

// open decrypts s.in into buf, and keeps an incomplete record.
func (s *session) open(buf []byte) (n int) {
	if s.records.aead != nil {
		n, s.err = s.records.open(buf, s.in)
		s.in = nil
		return n
	}
	for n < len(buf) {
		got, err := s.conn.Read(buf[n:])
		n += got
		if err != nil {
			if err != error(syscall.EAGAIN) {
				s.err = err
			}
			break
		}
	}
	s.in = nil
	return n
}

// send is like rawWrite. Under TLS, bytes count as sent once the kernel has all
// their ciphertext, so after EAGAIN the next call must begin with the same bytes.
func (l *link) send(b []byte) (int, syscall.Errno) {
	s := l.tls
	if s == nil {
		return rawWrite(int(l.fd), b)
	}
	if s.sealed == 0 {
		var err error
		if s.sealed, err = s.conn.Write(b[:min(len(b), sealBytes)]); err != nil {
			return 0, syscall.EPIPE
		}
	}
	if e := l.flush(); e != 0 {
		return 0, e
	}
	n := s.sealed
	s.sealed = 0
	return n, 0
}

// flush writes the session's ciphertext.
func (l *link) flush() syscall.Errno {
	for s := l.tls; len(s.out) > 0; {
		n, e := rawWrite(int(l.fd), s.out)
		if e != 0 {
			return e
		}
		s.out = s.out[:copy(s.out, s.out[n:])]
	}
	return 0
}
