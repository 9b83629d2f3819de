package aepws

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

const (
	// MaxDepth is the deepest nesting of objects and arrays (B15).
	MaxDepth = 64
	// keepBytes limits the scratch retained between messages.
	keepBytes = 64 << 10
)

// Scanner validates messages. It holds reusable scratch, so use one per loop.
// The zero value is ready to use and accepts every well-formed domain type.
type Scanner struct {
	// Types, if not nil, restricts the accepted domain types (AEPWS_STRICT_TYPES,
	// B24).
	Types *Registry

	text   []byte
	json   rawjson.Scanner
	fields [fieldCount]span
	names  rawjson.NameSet // unknown top-level names
	twice  []Fault         // members that occur twice

	// The end of the value before the delivery member, and the start of the name
	// after it. Each is 0 if there is none.
	beforeDelivery, afterDelivery int
	lastEnd                       int // end of the last member's value

	decoded []byte // scratch of unescaped strings
}

// span is a member's raw value in the text. No value ends at 0.
type span struct{ start, end uint32 }

// Scan validates one message into e, which borrows text until the next Scan. If
// text is not one JSON object, the error is a *MessageFault and e is empty
// (B15). Otherwise e holds the event and its faults (B17 to B24). Once the
// scratch has grown, a valid message causes no allocation.
func (s *Scanner) Scan(text []byte, e *Envelope) error {
	*e = Envelope{Faults: e.Faults[:0]}
	s.reset(text)
	start := -1
	if len(text) > rawjson.MaxTextBytes {
		s.json.Fail(0, "text is too long")
	} else {
		start = s.scanText()
	}
	if start < 0 {
		return &MessageFault{Offset: s.json.Offset, Reason: s.json.Reason}
	}
	e.text = text
	e.start = start
	e.lastEnd = s.lastEnd
	s.envelope(e)
	return nil
}

func (s *Scanner) reset(text []byte) {
	s.json.Reset(text, MaxDepth, TooDeep)
	s.text, s.fields = text, [fieldCount]span{}
	s.beforeDelivery = 0
	s.afterDelivery = 0
	s.lastEnd = 0
	s.twice = s.twice[:0]
	s.names.Shrink()
	if cap(s.decoded) > keepBytes {
		s.decoded = nil
	}
	s.decoded = s.decoded[:0]
}

// scanText scans the whole text and returns the offset of its object.
func (s *Scanner) scanText() int {
	b := s.text
	start := rawjson.SkipSpace(b, 0)
	if start == len(b) {
		return s.json.Fail(start, "empty text")
	}
	if b[start] != '{' {
		return s.json.Fail(start, "not an object")
	}
	i := s.json.Object(start, s.record)
	if i < 0 {
		return -1
	}
	if i = rawjson.SkipSpace(b, i); i < len(b) {
		return s.json.Fail(i, "unexpected text after the object")
	}
	return start
}

// record notes the position of a top-level member.
func (s *Scanner) record(m rawjson.Member) {
	if s.lastEnd != 0 && s.lastEnd == int(s.fields[fieldDelivery].end) {
		s.afterDelivery = int(m.Name.Start) - 1
	}
	f := s.identify(s.text[m.Name.Start:m.Name.End], m.Name.Escaped)
	if f == fieldDelivery {
		s.beforeDelivery = s.lastEnd
	}
	if f != fieldOther {
		s.fields[f] = span{m.Value.Start, m.Value.End}
	}
	s.lastEnd = int(m.Value.End)
}

// identify returns the field for a top-level name. A duplicate is recorded as a
// fault and returned as fieldOther (B17).
func (s *Scanner) identify(name []byte, escaped bool) field {
	if escaped {
		name = s.unescaped(name)
	}
	f := fieldOf(name)
	switch {
	case f != fieldOther && s.fields[f].end != 0:
		s.foundTwice(twiceReasons[f])
		f = fieldOther
	case f == fieldOther && !s.names.Add(name):
		s.foundTwice("an unknown member occurs twice")
	}
	return f
}

func (s *Scanner) foundTwice(text string) {
	if len(s.twice) < MaxFaults {
		s.twice = append(s.twice, Fault{Code: InvalidEnvelope, Text: text})
	}
}

// unescaped decodes the content of a valid string. The result aliases p or the
// scratch and is valid until the next Scan.
func (s *Scanner) unescaped(p []byte) []byte {
	if bytes.IndexByte(p, '\\') < 0 {
		return p
	}
	start := len(s.decoded)
	s.decoded = rawjson.AppendUnescaped(s.decoded, p)
	return s.decoded[start:len(s.decoded):len(s.decoded)]
}

// content decodes raw if it is a string. The result is valid until the next
// Scan.
func (s *Scanner) content(raw []byte) (content []byte, ok bool) {
	if raw[0] != '"' {
		return nil, false
	}
	return s.unescaped(raw[1 : len(raw)-1]), true
}

// find returns the raw value of the last member with the given name, or nil.
func (s *Scanner) find(object []byte, name string) (value []byte) {
	for m := rawjson.MembersOf(object); m.Next(); {
		if string(s.unescaped(m.Name())) == name {
			value = m.Value
		}
	}
	return value
}
