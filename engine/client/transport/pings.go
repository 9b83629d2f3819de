package transport

import (
	"io"
)

// IgnorePings keeps WebSocket pings, and pongs other than a mark's, from ending a silence.
// A gateway may send them after it has lost the relay. Call it before the dial, and only
// for AEP's /socket.
//
// A relay may have no other heartbeat, though. So if such frames are all that has come
// for a third of the watchdog's limit, the wire asks with AEP's ping. Its pong has no t.
func (w *Wire) IgnorePings() { w.filter = &pingFilter{wire: w} }

// pingFilter times a wire's reads. Those that bring only pings and pongs are part of one wait.
// It belongs to the wire's reader.
type pingFilter struct {
	wire      *Wire
	source    io.Reader
	frames    frameScanner
	isWaiting bool
}

func (f *pingFilter) Read(p []byte) (int, error) {
	if !f.isWaiting {
		f.isWaiting = true
		f.wire.Watchdog.Begin()
	}
	n, err := f.source.Read(p)
	switch {
	case f.frames.scan(p[:n]) || err != nil:
		f.endWait()
	case f.wire.Watchdog.isThirdSpent():
		f.wire.ask()
	}
	return n, err
}

func (f *pingFilter) endWait() {
	f.isWaiting = false
	f.wire.Watchdog.End()
}

// ask sends AEP's ping without waiting. It sends none during a long message, whose marks ask anyway.
func (w *Wire) ask() {
	if !w.sending.TryLock() {
		return
	}
	go func() {
		defer w.sending.Unlock()
		_ = w.write(appendFrame(nil, finalBit|opText, []byte(`{"type":"ping"}`))) // the reader fails too
	}()
}

// frameScanner follows the frames that a server sends (RFC 6455, section 5.2), in pieces of
// any size. It checks nothing: package websocket ends the connection at a bad frame.
type frameScanner struct {
	next        framePart
	isHeartbeat bool   // the current frame is a ping or a pong
	lengthBytes int    // still to come
	length      uint64 // of the payload, and then of its rest
}

type framePart uint8

const (
	partOpcode framePart = iota
	partShortLength
	partLongLength
	partPayload
)

// scan reports whether the next piece has a byte of any frame but a ping or a pong.
func (s *frameScanner) scan(piece []byte) (hasOther bool) {
	for len(piece) > 0 {
		used := 1
		switch b := piece[0]; s.next {
		case partOpcode:
			s.isHeartbeat = b&0xf == opPing || b&0xf == opPong
			s.next = partShortLength
		case partShortLength:
			s.beginLength(b & 0x7f)
		case partLongLength:
			s.length = s.length<<8 | uint64(b)
			s.lengthBytes--
			if s.lengthBytes == 0 {
				s.next = partPayload
			}
		case partPayload:
			used = int(min(s.length, uint64(len(piece))))
			s.length -= uint64(used)
		}
		if s.next == partPayload && s.length == 0 {
			s.next = partOpcode
		}
		hasOther = hasOther || !s.isHeartbeat
		piece = piece[used:]
	}
	return hasOther
}

func (s *frameScanner) beginLength(short byte) {
	switch short {
	case 126:
		s.next, s.lengthBytes = partLongLength, 2
	case 127:
		s.next, s.lengthBytes = partLongLength, 8
	default:
		s.next, s.length = partPayload, uint64(short)
	}
}
