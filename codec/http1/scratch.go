package http1

import (
	"bufio"
	"bytes"

	"github.com/valyala/fasthttp"
)

const (
	scratchReaderBytes = 8 << 10 // heads beyond it are rare

	// fasthttp keeps one buffer per field position, and each grows to the largest
	// value seen there. Heads up to smallHeadBytes, with at most a quarter as many
	// fields, can grow them to 2 MiB in total. Each longer head adds at most its
	// own length, so the fasthttp header is reallocated after longHeadBudgetBytes
	// of those.
	smallHeadBytes      = 4 << 10
	longHeadBudgetBytes = 2 << 20
)

// Scratch is the working memory for reading heads. One serves all connections
// of a loop, because a head is read in one step. It is a few kilobytes, and
// bounded by about 10 MiB whatever heads come. Loop only.
type Scratch struct {
	// Owned by the loop.

	head  Head
	spare []byte // a parser's buffer for heads in pieces, or nil

	request       *fasthttp.RequestHeader
	longHeadBytes int // bytes of long heads parsed since request was allocated
	input         bytes.Reader
	reader        *bufio.Reader
}

// NewScratch returns the scratch for one loop.
func NewScratch() *Scratch {
	return &Scratch{
		request: new(fasthttp.RequestHeader),
		reader:  bufio.NewReaderSize(nil, scratchReaderBytes),
	}
}

// readHead parses a complete head, including the final empty line, into s.head.
// block is borrowed until return.
func (s *Scratch) readHead(block []byte) *Error {
	s.reset(block)
	at, fail := s.head.readRequestLine()
	if fail != nil {
		return fail
	}
	if fail = s.head.readTarget(); fail != nil {
		return fail
	}
	if fail = s.head.readFields(at); fail != nil {
		return fail
	}
	if !s.crossCheck() {
		return ErrParsersDisagree
	}
	return nil
}

// reset discards the previous head and copies block, so that the new head
// outlives the input.
func (s *Scratch) reset(block []byte) {
	s.head = Head{
		block:  append(s.head.block[:0], block...),
		fields: s.head.fields[:0],
	}
	if len(block) <= smallHeadBytes {
		return
	}
	s.longHeadBytes += len(block)
	if s.longHeadBytes > longHeadBudgetBytes {
		s.request = new(fasthttp.RequestHeader)
		s.longHeadBytes = len(block)
	}
}

// crossCheck parses the same block with fasthttp and reports whether it agrees
// on the head's end, request line, host and framing.
func (s *Scratch) crossCheck() bool {
	h := &s.head
	if len(h.block) > s.reader.Size() {
		s.reader = bufio.NewReaderSize(nil, HeadBytes)
	}
	s.input.Reset(h.block)
	s.reader.Reset(&s.input)
	if s.request.Read(s.reader) != nil || s.reader.Buffered()+s.input.Len() != 0 {
		return false
	}
	length := int64(s.request.ContentLength())
	if length == -2 { // fasthttp's value for no body
		length = 0
	}
	return length == h.ContentLength &&
		s.request.IsHTTP11() == (h.Minor == 1) &&
		bytes.Equal(s.request.Method(), h.Method) &&
		bytes.Equal(s.request.RequestURI(), h.Target) &&
		bytes.Equal(s.request.Host(), h.Header("Host"))
}
