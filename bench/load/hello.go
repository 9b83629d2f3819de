//go:build linux

package load

import (
	"bytes"
	"fmt"
	"strconv"
)

// anyKind is the kind of a publisher: its answer may be 101 or 2xx.
const anyKind Kind = -1

// advance processes the handshake bytes received so far.
func (h *hello) advance(cn *consumer, cl *Class) error {
	if cn.state == stateHead && cl.Kind != Raw {
		i := bytes.Index(h.buf, []byte("\r\n\r\n"))
		if i < 0 {
			return nil
		}
		h.head = i + 4
		if err := checkHead(h.buf[:h.head], cl.Kind); err != nil {
			return err
		}
		if cl.Kind == SSE && !isChunked(h.buf[:h.head]) {
			cn.parser.left, cn.parser.stage = identity, atPayload
		}
		if cl.Deflate != NoDeflate {
			cn.parser.negotiate(h.buf[:h.head], cl.Deflate)
		}
		if len(cl.After) > 0 {
			if n, e := cn.send(cl.After); n < len(cl.After) {
				return fmt.Errorf("%w: byte %d of %d after the response head: %w", ErrRefused, n, len(cl.After), e)
			}
		}
		cn.state = stateReady
	}
	if cl.Ready == "" || bytes.Contains(h.buf[h.head:], []byte(cl.Ready)) {
		cn.state = stateOpen
	}
	return nil
}

// checkHead checks that a response head accepts the request.
func checkHead(head []byte, k Kind) error {
	line, _, _ := bytes.Cut(head, []byte("\r\n"))
	status := statusOf(line)
	upgraded, ok := status == 101, status >= 200 && status < 300
	switch {
	case k == WebSocket && !upgraded, k == SSE && !ok, !upgraded && !ok:
		return fmt.Errorf("%w: %q", ErrRefused, excerpt(line))
	}
	return nil
}

// statusOf returns the status code of a status line (RFC 9112, section 4), 0
// if it is none.
func statusOf(line []byte) int {
	version, rest, _ := bytes.Cut(line, []byte(" "))
	if !bytes.HasPrefix(version, []byte("HTTP/1.")) || len(rest) < 3 {
		return 0
	}
	status, err := strconv.Atoi(string(rest[:3]))
	if err != nil {
		return 0
	}
	return status
}

// isChunked reports whether a head announces a chunked body.
func isChunked(head []byte) bool {
	return bytes.Contains(bytes.ToLower(field(head, "transfer-encoding")), []byte("chunked"))
}

// field returns the value of a header field, nil if it is absent. The name is
// given in lower case.
func field(head []byte, name string) []byte {
	for line := range bytes.Lines(head) {
		key, value, found := bytes.Cut(line, []byte(":"))
		if found && len(key) == len(name) && bytes.EqualFold(key, []byte(name)) {
			return bytes.TrimSpace(value)
		}
	}
	return nil
}
