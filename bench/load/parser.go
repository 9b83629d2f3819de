//go:build linux

package load

import "errors"

// Kind is the transport of a consumer.
type Kind int

const (
	// WebSocket consumers get unmasked frames after an answer 101 (RFC 6455).
	WebSocket Kind = iota
	// SSE consumers get an event stream as the body of an answer 2xx, chunked
	// or until the connection ends (RFC 9112, section 7.1).
	SSE
	// Raw consumers speak a protocol without HTTP, such as that of NATS. Class.Request
	// is its greeting, and an event counts as soon as its marker arrives.
	Raw
)

// String returns the name of the transport.
func (k Kind) String() string {
	switch k {
	case WebSocket:
		return "WebSocket"
	case SSE:
		return "SSE"
	case Raw:
		return "raw"
	}
	return "unknown"
}

// Stream errors. errClosed is a clean close by the server; the others are
// protocol violations.
var (
	errClosed       = errors.New("the server ended the stream")
	errMasked       = errors.New("masked frame from the server (RFC 6455, 5.1)")
	errReserved     = errors.New("reserved bit or opcode (RFC 6455, 5.2)")
	errControl      = errors.New("control frame in fragments or over 125 bytes (RFC 6455, 5.5)")
	errFragments    = errors.New("fragments out of place (RFC 6455, 5.4)")
	errFrameLength  = errors.New("frame length of more than 63 bits (RFC 6455, 5.2)")
	errChunkSize    = errors.New("malformed chunk size (RFC 9112, 7.1)")
	errChunkEnd     = errors.New("no line ending after a chunk (RFC 9112, 7.1)")
	errChunkLine    = errors.New("chunk size line over 256 bytes")
	errUnknownFrame = errors.New("unknown kind of stream")
)

// stage is what a parser expects next.
type stage uint8

const (
	atHead      stage = iota // WebSocket: a frame's head; SSE: a chunk size
	atPayload                // bytes of a frame or chunk
	atExtension              // SSE: the rest of a chunk size line
	atChunkEnd               // SSE: the line end after a chunk
	atEnd                    // SSE: the last chunk was seen
)

// parser is the state of one consumer's stream between two reads, about 70
// bytes. It keeps no payload: of a frame that straddles reads it remembers only
// the last bytes, in case they begin the marker. It never allocates, except
// once for a ping that straddles reads. A parser that inflates does both.
type parser struct {
	left    uint64 // bytes of the frame or chunk still to come
	stage   stage
	headLen uint8    // bytes of the head, or of the size line, seen
	head    [10]byte // WebSocket: the frame's head
	inside  bool     // WebSocket: between the fragments of a message; SSE: within an event
	packed  bool     // WebSocket: see Class.Packed
	line    lineKind // SSE: what the current line is
	scan    scan     // the text of the current message or event
	control *controlFrame

	deflate    Deflate   // WebSocket: as negotiated
	compressed bool      // WebSocket: the current message is
	deflated   *deflated // only with CheckDeflated or gzip
}

// found is the result of parsing one read.
type found struct {
	numbers []int64 // the events' numbers, in order
	other   int64   // messages other than events
	corrupt int64   // events with a damaged marker
	unread  int64   // compressed messages that were only counted
	replies []byte  // bytes to be written back: pongs

	inflater inflater

	// spacing returns the least distance from an event's marker to the next one,
	// so that packed messages need not be searched in full. May be nil.
	spacing func(number int64) int
	gap     int // by how much the last distance exceeded it: where to look first
}

// reset empties f and keeps its memory.
func (f *found) reset() {
	f.numbers, f.replies = f.numbers[:0], f.replies[:0]
	f.other = 0
	f.corrupt = 0
	f.unread = 0
}

// message counts the end of one message or SSE event.
func (f *found) message(n int64, isEvent bool) {
	switch {
	case !isEvent:
		f.other++
	case n == noNumber:
		f.corrupt++
	default:
		f.numbers = append(f.numbers, n)
	}
}

// parse consumes the next bytes of a stream and appends completed messages to
// out. b is borrowed until return. An error is final; out keeps the earlier
// results.
func (p *parser) parse(k Kind, b []byte, s *shape, out *found) error {
	switch k {
	case WebSocket:
		return p.webSocket(b, s, out)
	case SSE:
		return p.sse(b, s, out)
	case Raw:
		p.scan.feedPacked(b, out)
		return nil
	}
	return errUnknownFrame
}
