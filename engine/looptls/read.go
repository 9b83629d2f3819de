package looptls

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/sluice-relay/sluice/engine/loop"
)

// silentBytes bounds input that yields no plaintext. crypto/tls would otherwise
// collect a handshake message of 256 KiB, in a buffer that it keeps for good. It
// is enough for a padded record, or for 700 key updates in a row.
const silentBytes = 20 << 10

var errSilent = errors.New("looptls: too many records without data")

// OnData implements loop.Handler. The records of one read reach the handler in
// one call, so that it still joins their answers.
func (c *conn) OnData(p []byte) {
	switch {
	case c.closing || c.ended:
		return
	case c.hs != nil:
		c.shake(p)
		return
	case c.partial != nil:
		c.w.joined = append(append(c.w.joined[:0], c.partial...), p...)
		p, c.partial = c.w.joined, nil
	}
	plain, rest, err := c.open(p)
	switch reply := c.w.pipe.out; {
	case err != nil && err != io.EOF:
		c.fail(reply)
		return
	case len(reply) == 0 || c.notified:
	case len(c.unsent)+len(reply) > unsentBytes: // it asks for key updates and does not read
		c.Abort()
		return
	default:
		_ = c.send(reply)
	}
	if err == nil && len(rest) > 0 {
		c.partial = bytes.Clone(rest)
	}
	if len(plain) > 0 {
		c.h.OnData(plain)
	}
	if err == io.EOF {
		c.endInput()
	}
}

// open decrypts the whole records of p into a buffer of the loop. It returns
// io.EOF for close_notify.
func (c *conn) open(p []byte) (plain, rest []byte, err error) {
	w := c.w
	w.emptyPipe()
	plain = w.plain[:0]
	for err == nil {
		var record []byte
		if record, p, err = cutRecord(p); record == nil {
			break
		}
		var n int
		w.pipe.record, plain = record, slices.Grow(plain, plainBytes)
		if n, err = c.tls.Read(plain[len(plain):cap(plain)]); err == (noInput{}) {
			err = nil
		}
		plain = plain[:len(plain)+n]
		if n > 0 {
			c.silent = 0
		} else {
			c.silent += int32(len(record))
			if c.silent > silentBytes {
				err = errSilent
			}
		}
	}
	w.plain = plain
	return plain, p, err
}

// OnInputEnd implements loop.HalfCloseHandler. A FIN without close_notify is
// accepted, because requests and messages carry their own lengths.
func (c *conn) OnInputEnd() (keepOpen bool) {
	if hs := c.hs; hs != nil {
		hs.inputEnded = true
		// Finished and a request may have come with the FIN.
		return hs.started && (hs.state == queued || hs.state == running)
	}
	c.endInput()
	return !c.closing || c.unsent != nil
}

// endInput tells the handler once, whether close_notify or the FIN comes first
// (TLS-4).
func (c *conn) endInput() {
	if c.ended || c.closing {
		return
	}
	c.ended, c.partial = true, nil
	if h, ok := c.h.(loop.HalfCloseHandler); !ok || !h.OnInputEnd() {
		c.Close()
	}
}

// ReadsPaused implements loop.Pauser.
func (c *conn) ReadsPaused() bool { return c.ended || c.Socket.ReadsPaused() }

// OnBurst implements loop.BurstHandler.
func (c *conn) OnBurst(begins bool) {
	if h, ok := c.h.(loop.BurstHandler); ok {
		h.OnBurst(begins)
	}
}
