package aep

import (
	"cmp"
	"fmt"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

const (
	// maxDepth is the deepest nesting of objects and arrays (R80).
	maxDepth = 1000
	// Scratch beyond these sizes is released at the next Scan, so that one huge
	// text does not cost memory for the life of a loop.
	keepMembers = 1024
	keepBytes   = 64 << 10
)

var tooDeep = fmt.Sprintf("nested too deep: more than %d levels (fixed limit)", maxDepth)

// Scanner validates JSON texts and builds events from them. It holds reusable
// scratch, so use one per loop. The zero value is ready to use.
type Scanner struct {
	// The scanned text and the span of its value; set by Scan.
	text       []byte
	start, end int
	object     bool
	members    []rawjson.Member

	json rawjson.Scanner

	// Scratch of Type, and of Event (see envelope.go).
	decoded []byte
	draft   draft
}

// SyntaxError says that a text is not exactly one JSON text in UTF-8 of at
// most 1,000 levels. On the wire it is invalid-json or bad-json (R70 checks 5
// and 7, R80).
type SyntaxError struct {
	Offset int    // in bytes from the start of the text
	Reason string // free text, without any of the input
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s at offset %d", e.Reason, e.Offset)
}

// Scan checks that text is exactly one JSON text (RFC 8259), white space
// around it allowed, in valid UTF-8, nested at most 1,000 levels deep. It goes
// over the text once, looks inside every value, and does not allocate once
// its scratch has grown. When the value is an object its members are recorded
// for the methods below. The error is a *SyntaxError.
//
// The text is borrowed until the next Scan, and is never modified. Lone
// surrogate escapes and repeated member names are legal here.
func (s *Scanner) Scan(text []byte) error {
	s.reset()
	i := -1
	if len(text) > rawjson.MaxTextBytes {
		s.json.Fail(0, fmt.Sprintf("text is longer than %d bytes (fixed limit)", rawjson.MaxTextBytes))
	} else {
		s.text = text
		i = s.scanText()
	}
	if i < 0 {
		s.members = s.members[:0]
		s.object = false
		s.text = nil
		s.json.Reset(nil, maxDepth, tooDeep)
		return &SyntaxError{Offset: s.json.Offset, Reason: cmp.Or(rawjson.EncodingFault(text), s.json.Reason)}
	}
	return nil
}

func (s *Scanner) reset() {
	s.text = nil
	s.start = 0
	s.end = 0
	s.object = false
	if cap(s.members) > keepMembers {
		s.members = nil
	}
	s.members = s.members[:0]
	if cap(s.decoded) > keepBytes {
		s.decoded = nil
	}
	s.draft.shrink()
}

func (s *Scanner) scanText() int {
	b := s.text
	s.json.Reset(b, maxDepth, tooDeep)
	i := rawjson.SkipSpace(b, 0)
	s.start = i
	if i == len(b) {
		return s.json.Fail(i, "empty text")
	}
	if b[i] == '{' {
		s.object = true
		i = s.json.Object(i, func(m rawjson.Member) { s.members = append(s.members, m) })
	} else {
		i = s.json.Value(i, 0)
	}
	if i < 0 {
		return -1
	}
	s.end = i
	if i = rawjson.SkipSpace(b, i); i < len(b) {
		return s.json.Fail(i, "unexpected text after the value")
	}
	return i
}
