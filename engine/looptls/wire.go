package looptls

import (
	"errors"
	"net"
	"time"
)

const (
	headerBytes = 5
	plainBytes  = 16 << 10          // of one record
	recordBytes = plainBytes + 2048 // TLS 1.2's limit; the ciphers enforce their own

	typeHandshake = 22 // the first byte of a ClientHello
)

var errLongRecord = errors.New("looptls: record too long")

// cutRecord returns the first record of p, or nil if it is incomplete.
func cutRecord(p []byte) (record, rest []byte, err error) {
	if len(p) < headerBytes {
		return nil, p, nil
	}
	n := int(p[3])<<8 | int(p[4])
	if n > recordBytes {
		return nil, p, errLongRecord
	}
	n += headerBytes
	if len(p) < n {
		return nil, p, nil
	}
	return p[:n], p[n:], nil
}

// pipe is the input and output of a tls.Conn during one call.
type pipe struct {
	record []byte // the unread part of one record
	out    []byte
	// await fills record, and may wait for it. It is set during a handshake only.
	await func() error
}

// wire is the net.Conn under a tls.Conn. Its pipe is that of the handshake, and
// then that of the loop.
//
// Writes never fail or fall short, since crypto/tls would keep such an error for
// good. A read ends with its record, so crypto/tls holds no input beyond that.
type wire struct{ *pipe }

// noInput is temporary, which is the only kind of read error that an established
// tls.Conn forgets.
type noInput struct{}

func (noInput) Error() string   { return "looptls: no input" }
func (noInput) Timeout() bool   { return true }
func (noInput) Temporary() bool { return true }

func (w *wire) Read(p []byte) (int, error) {
	if len(w.record) == 0 {
		if w.await == nil {
			return 0, noInput{}
		}
		if err := w.await(); err != nil {
			return 0, err
		}
	}
	n := copy(p, w.record)
	w.record = w.record[n:]
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	w.out = append(w.out, p...)
	return len(p), nil
}

func (*wire) Close() error                     { return nil }
func (*wire) LocalAddr() net.Addr              { return nil }
func (*wire) RemoteAddr() net.Addr             { return nil }
func (*wire) SetDeadline(time.Time) error      { return nil }
func (*wire) SetReadDeadline(time.Time) error  { return nil }
func (*wire) SetWriteDeadline(time.Time) error { return nil }
