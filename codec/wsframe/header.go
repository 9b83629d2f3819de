package wsframe

import "github.com/gobwas/ws"

// Second byte of a header, RFC 6455, section 5.2.
const (
	maskBit    = 0x80
	lengthBits = 0x7f
	length16   = 126 // the length follows in 2 bytes
	length64   = 127 // the length follows in 8 bytes
	maskBytes  = 4
)

// headerBytes returns the size of a header by its second byte.
func headerBytes(second byte) int {
	n := ws.MinHeaderSize
	switch second & lengthBits {
	case length16:
		n += 2
	case length64:
		n += 8
	}
	if second&maskBit != 0 {
		n += maskBytes
	}
	return n
}

// readHeader reads a header from in, continuing any partial header, and returns
// the bytes consumed. A complete header opens the frame. The header is
// validated as soon as the length is known, even before the mask arrives.
func (r *Reader) readHeader(in []byte, s *Scratch) (n int, broken *Error) {
	if r.partLen == 0 && len(in) >= ws.MinHeaderSize {
		if size := headerBytes(in[1]); len(in) >= size {
			return size, r.openFrame(in[:size], s)
		}
	}
	n = r.keepPart(in, ws.MinHeaderSize)
	if int(r.partLen) < ws.MinHeaderSize {
		return n, nil
	}
	size := headerBytes(r.part[1])
	n += r.keepPart(in[n:], size)
	part := r.part[:size]
	if int(r.partLen) == size {
		r.partLen = 0
		return n, r.openFrame(part, s)
	}
	if part[1]&maskBit != 0 && int(r.partLen) >= size-maskBytes {
		_, broken = r.checkHeader(part, s)
	}
	return n, broken
}

// keepPart moves bytes of in to part until it holds size of them.
func (r *Reader) keepPart(in []byte, size int) int {
	if int(r.partLen) >= size {
		return 0
	}
	n := copy(r.part[r.partLen:size], in)
	r.partLen += uint8(n)
	return n
}

// openFrame starts the frame whose complete header is b.
func (r *Reader) openFrame(b []byte, s *Scratch) *Error {
	h, broken := r.checkHeader(b, s)
	if broken != nil {
		return broken
	}
	r.open = true
	r.fin = h.Fin
	r.frame = Op(h.OpCode)
	r.mask = h.Mask
	r.maskPos = 0
	r.left = h.Length
	if h.OpCode.IsData() && h.OpCode != ws.OpContinuation {
		r.message, r.rsv1 = r.frame, b[0]&rsv1Bit != 0
	}
	return nil
}

// checkHeader decodes the header b and validates it against the reader's state.
func (r *Reader) checkHeader(b []byte, s *Scratch) (ws.Header, *Error) {
	s.headers.Reset(b)
	h, err := ws.ReadHeaderBuffer(&s.headers, s.header[:])
	if r.Deflate && h.Rsv == ws.Rsv(true, false, false) && (h.OpCode == ws.OpText || h.OpCode == ws.OpBinary) {
		h.Rsv = 0
	}
	if err == nil {
		err = ws.CheckHeader(h, r.state())
	}
	if r.Whole {
		isFragment := err == nil && h.OpCode.IsData() && !h.Fin
		// Report a lone continuation as fragmentation, which its sender intended.
		if isFragment || err == ws.ErrProtocolContinuationUnexpected {
			return h, ErrFragmented
		}
	}
	if err != nil {
		return h, headerError(err)
	}
	switch length := b[1] & lengthBits; {
	case length == length16 && h.Length < length16,
		length == length64 && h.Length <= 1<<16-1:
		return h, ErrLengthNotMinimal
	case h.OpCode.IsData() && h.Length > r.limit()-int64(len(r.held)):
		return h, ErrMessageTooBig
	}
	return h, nil
}

// state converts the reader's state for gobwas/ws.
func (r *Reader) state() ws.State {
	state := ws.StateServerSide
	if r.Client {
		state = ws.StateClientSide
	}
	if r.message != OpContinuation {
		state = state.Set(ws.StateFragmented)
	}
	return state
}

// limit returns Limit or its default.
func (r *Reader) limit() int64 {
	if r.Limit <= 0 {
		return DefaultLimit
	}
	return r.Limit
}
