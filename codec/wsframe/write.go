package wsframe

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/gobwas/ws"
)

// First byte of a header, RFC 6455, section 5.2.
const (
	finBit  = 0x80 // the last frame of a message
	rsv1Bit = 0x40 // the message is compressed
	opBits  = 0x0f
)

// HeaderLen returns the size in bytes of the header that AppendHeader writes
// for a payload of payloadLen bytes: 2, 4 or 10. payloadLen is not negative.
func HeaderLen(payloadLen int) int {
	return ws.HeaderSize(ws.Header{Length: int64(payloadLen)})
}

// AppendHeader appends the header of a server's frame: final, unmasked, with
// the length minimally encoded. payloadLen is not negative. It is pure.
//
// It avoids ws.WriteHeaderBuffer, whose interface argument makes dst escape to
// the heap. A test checks that the two agree.
func AppendHeader(dst []byte, op Op, payloadLen int) []byte {
	return appendHeader(dst, finBit|byte(op), 0, payloadLen)
}

// appendHeader appends the first byte, and the length with the mask bit in
// mask.
func appendHeader(dst []byte, first, mask byte, payloadLen int) []byte {
	switch {
	case payloadLen < length16:
		return append(dst, first, mask|byte(payloadLen))
	case payloadLen < 1<<16:
		dst = append(dst, first, mask|length16)
		return binary.BigEndian.AppendUint16(dst, uint16(payloadLen))
	}
	dst = append(dst, first, mask|length64)
	return binary.BigEndian.AppendUint64(dst, uint64(payloadLen))
}

// AppendText appends text, which must be UTF-8, as one server's frame. text is
// borrowed until return.
func AppendText(dst, text []byte) []byte {
	return append(AppendHeader(dst, OpText, len(text)), text...)
}

// AppendPing appends a ping. A payload over MaxControlBytes is cut, so that the
// frame is always valid. payload is borrowed until return.
func AppendPing(dst, payload []byte) []byte {
	return appendControl(dst, OpPing, payload)
}

// AppendPong appends a pong, by contract with the payload of the ping that it
// answers (RFC 6455, section 5.5.3). A payload over MaxControlBytes is cut.
// payload is borrowed until return.
func AppendPong(dst, payload []byte) []byte {
	return appendControl(dst, OpPong, payload)
}

func appendControl(dst []byte, op Op, payload []byte) []byte {
	payload = payload[:min(len(payload), MaxControlBytes)]
	return append(AppendHeader(dst, op, len(payload)), payload...)
}

// AppendClose appends a close frame. The reason is truncated to MaxReasonBytes
// at a character boundary, and invalid UTF-8 becomes U+FFFD. Code 0 and codes
// that must not be sent (1005, 1006, 1015, ...) produce an empty payload (RFC
// 6455, sections 5.5.1 and 7.4).
func AppendClose(dst []byte, code int, reason string) []byte {
	if !closeCodeOnWire(code) {
		return AppendHeader(dst, OpClose, 0)
	}
	reason = cutReason(reason)
	dst = AppendHeader(dst, OpClose, 2+len(reason))
	dst = binary.BigEndian.AppendUint16(dst, uint16(code))
	return append(dst, reason...)
}

// cutReason returns the longest prefix of reason, as UTF-8, that fits.
func cutReason(reason string) string {
	reason = strings.ToValidUTF8(reason, string(utf8.RuneError))
	if len(reason) <= MaxReasonBytes {
		return reason
	}
	end := MaxReasonBytes
	for !utf8.RuneStart(reason[end]) {
		end--
	}
	return reason[:end]
}

// AppendMasked appends a client's frame: header, mask, and payload masked with
// it. Nothing is checked, so that tests can break the rules. Random masks are
// the caller's duty (RFC 6455, section 5.3). payload is borrowed until return
// and is not written to.
func AppendMasked(dst []byte, op Op, fin bool, mask [4]byte, payload []byte) []byte {
	first := byte(op)
	if fin {
		first |= finBit
	}
	dst = appendHeader(dst, first, maskBit, len(payload))
	dst = append(dst, mask[:]...)
	from := len(dst)
	dst = append(dst, payload...)
	ws.Cipher(dst[from:], mask, 0)
	return dst
}

// AppendCompressed appends a server's frame with RSV1 set. payload is already
// compressed (RFC 7692, section 6).
func AppendCompressed(dst []byte, op Op, payload []byte) []byte {
	return append(appendHeader(dst, finBit|rsv1Bit|byte(op), 0, len(payload)), payload...)
}

// Cut splits the first frame off a run of whole unmasked frames. It is for
// frames that this package wrote, and may panic on others.
func Cut(frames []byte) (op Op, payload, rest []byte) {
	n := int(frames[1] & lengthBits)
	switch n {
	case length16:
		n = int(binary.BigEndian.Uint16(frames[2:]))
	case length64:
		n = int(binary.BigEndian.Uint64(frames[2:]))
	}
	body := frames[headerBytes(frames[1]):]
	return Op(frames[0] & opBits), body[:n], body[n:]
}
