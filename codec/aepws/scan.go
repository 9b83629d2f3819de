package aepws

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/jsontext"
)

const (
	// MaxDepth is the deepest nesting of objects and arrays (B15).
	MaxDepth = 64
	// keepBytes is the scratch that outlives one message.
	keepBytes = 64 << 10
)

// Scanner admits messages. It holds reusable scratch: one Scanner per loop,
// never two goroutines at once. The zero Scanner is ready and takes every
// well-formed domain type.
type Scanner struct {
	// Types, when not nil, has the domain types that are taken
	// (AEPWS_STRICT_TYPES, B24).
	Types *Registry

	text   []byte
	json   jsontext.Scanner
	fields [fieldCount]span
	names  jsontext.NameSet // top-level members beside the known ones
	twice  []Fault          // members that occur twice

	// Where delivery stands among the members: the end of the value before it,
	// 0 for none, and the start of the name after it, 0 for none.
	beforeDelivery, afterDelivery int
	lastEnd                       int // end of the last member's value

	decoded []byte // scratch of unescaped strings
}

// span is a member's raw value in the text. No value ends at 0.
type span struct{ start, end uint32 }

// Scan admits one message: text is borrowed until the next Scan, and e until
// then holds slices of it. The error is a *MessageFault when text is not one
// JSON object (B15); e is then empty. Else e holds the event and its faults
// (B17 to B24). A message without a fault costs no allocation once the scratch
// has grown.
func (s *Scanner) Scan(text []byte, e *Envelope) error {
	*e = Envelope{Faults: e.Faults[:0]}
	s.reset(text)
	start := -1
	if len(text) > jsontext.MaxTextBytes {
		s.json.Fail(0, "text is too long")
	} else {
		start = s.scanText()
	}
	if start < 0 {
		return &MessageFault{Offset: s.json.Offset, Reason: s.json.Reason}
	}
	e.text, e.start, e.lastEnd = text, start, s.lastEnd
	s.envelope(e)
	return nil
}

func (s *Scanner) reset(text []byte) {
	s.json.Reset(text, MaxDepth, TooDeep)
	s.text, s.fields = text, [fieldCount]span{}
	s.beforeDelivery, s.afterDelivery, s.lastEnd = 0, 0, 0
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
	start := jsontext.SkipSpace(b, 0)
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
	if i = jsontext.SkipSpace(b, i); i < len(b) {
		return s.json.Fail(i, "text goes on after its object")
	}
	return start
}

// record notes the position of a top-level member.
func (s *Scanner) record(m jsontext.Member) {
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
		s.foundTwice("a member beside the known ones occurs twice")
	}
	return f
}

func (s *Scanner) foundTwice(text string) {
	if len(s.twice) < MaxFaults {
		s.twice = append(s.twice, Fault{Code: InvalidEnvelope, Text: text})
	}
}

// unescaped returns the decoded form of the inside of a valid string. It lies
// in p or in scratch, and stays until the next Scan.
func (s *Scanner) unescaped(p []byte) []byte {
	if bytes.IndexByte(p, '\\') < 0 {
		return p
	}
	start := len(s.decoded)
	s.decoded = jsontext.AppendUnescaped(s.decoded, p)
	return s.decoded[start:len(s.decoded):len(s.decoded)]
}

// content returns the decoded content of a raw value if it is a string. It
// lies in raw or in scratch, and stays until the next Scan.
func (s *Scanner) content(raw []byte) (content []byte, ok bool) {
	if raw[0] != '"' {
		return nil, false
	}
	return s.unescaped(raw[1 : len(raw)-1]), true
}

// find returns the raw value of a member of an object, the last one of that
// name, or nil.
func (s *Scanner) find(object []byte, name string) (value []byte) {
	for m := jsontext.MembersOf(object); m.Next(); {
		if string(s.unescaped(m.Name())) == name {
			value = m.Value
		}
	}
	return value
}
