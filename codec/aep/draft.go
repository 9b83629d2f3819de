package aep

import (
	"bytes"
	"math"
	"strings"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

// maxHeaderLength is the longest header of an unmasked frame (RFC 6455,
// section 5.2).
const maxHeaderLength = 10

// draft is the scratch in which Scanner.Event collects an event.
type draft struct {
	event     Event // without body and index, which are made last
	index     *nameIndex
	core      [coreSpans]span // valid where seen has the bit
	attrs     []attr
	tail      []byte // what follows the text: decoded strings, and at last the table
	compacted []byte
	seen      uint32 // one bit for each core attribute
	shift     uint32 // converts an offset in Scanner.text to one in Event.body
}

// shrink releases scratch that grew for a large event.
func (d *draft) shrink() {
	d.event, d.index = Event{}, nil
	if cap(d.attrs) > keepMembers {
		d.attrs = nil
	}
	if cap(d.tail) > keepBytes {
		d.tail = nil
	}
	if cap(d.compacted) > keepBytes {
		d.compacted = nil
	}
}

// Event validates the envelope of the scanned text (R100 to R118) and builds
// the event. The error is an *EnvelopeError for the first violation. The
// scanned text is not retained. It takes linear time and two allocations.
func (s *Scanner) Event() (*Event, error) {
	if !s.object {
		return nil, refuse("R100", "an event must be a JSON object")
	}
	if bytes.IndexByte(s.text[s.start:s.end], '\n') >= 0 ||
		bytes.IndexByte(s.text[s.start:s.end], '\r') >= 0 {
		s.compact()
	}
	s.begin()
	if err := s.admitMembers(); err != nil {
		return nil, s.withMissing(err)
	}
	if err := s.draft.checkPresence(); err != nil {
		return nil, err
	}
	return s.build(), nil
}

// begin sets the draft to an event without attributes.
func (s *Scanner) begin() {
	d := &s.draft
	length := s.end - s.start
	head := wsframe.HeaderLen(length)
	d.event = Event{
		textEnd:  uint32(head + length),
		head:     uint8(head),
		severity: SeverityInfo,
		capture:  LevelMetadata,
	}
	d.index = nil
	d.attrs = d.attrs[:0]
	d.tail = d.tail[:0]
	d.seen = 0
	d.shift = uint32(head - s.start) // may wrap; adding it wraps back
}

// build creates the event from a validated draft. strings.Builder avoids both
// zeroing the memory and copying it.
func (s *Scanner) build() *Event {
	d := &s.draft
	d.tail = d.appendTable(d.tail)
	e := new(Event)
	*e = d.event
	length := s.end - s.start
	var header [maxHeaderLength]byte
	var body strings.Builder
	body.Grow(int(e.head) + length + len(d.tail))
	body.Write(wsframe.AppendHeader(header[:0], wsframe.OpText, length))
	body.Write(s.text[s.start:s.end])
	body.Write(d.tail)
	e.body = body.String()
	size := int(unsafe.Sizeof(*e)) + body.Cap()
	if d.index != nil {
		e.index, d.index = d.index, nil
		size += int(unsafe.Sizeof(nameIndex{})) + 4*cap(e.index.slots)
	}
	e.sizeBytes = uint32(min(size, math.MaxUint32))
	return e
}

// unescape decodes the string content raw into the tail, and returns the result
// with its span in Event.body.
func (d *draft) unescape(raw []byte) ([]byte, span) {
	from := len(d.tail)
	d.tail = rawjson.AppendUnescaped(d.tail, raw)
	return d.tail[from:], span{d.event.textEnd + uint32(from), uint32(len(d.tail) - from)}
}

// verbatim returns text[start:end] with its span in Event.body.
func (s *Scanner) verbatim(start, end uint32) ([]byte, span) {
	return s.text[start:end], span{start + s.draft.shift, end - start}
}

// at returns the bytes that span p will have once the body is built.
func (s *Scanner) at(p span) []byte {
	if end := s.draft.event.textEnd; p.offset >= end {
		return s.draft.tail[p.offset-end:][:p.length]
	}
	return s.text[p.offset-s.draft.shift:][:p.length]
}
