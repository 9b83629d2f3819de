package aep

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// An event's body ends with a table that locates its attributes: one span for each core
// attribute that is stored and present, and then a name and a value for each extension. There
// the table needs no allocation of its own, and the collector does not read it.

// span is a range of Event.body.
type span struct{ offset, length uint32 }

// attr locates an extension attribute. The value is a decoded string, or a number or boolean
// as written.
type attr struct{ name, value span }

// The sizes of a span in the table.
const (
	shortSpanBytes = 4
	longSpanBytes  = 8
)

// appendTable appends the table of a validated draft, and has its event describe that.
func (d *draft) appendTable(dst []byte) []byte {
	e := &d.event
	e.tableAt = e.textEnd + uint32(len(d.tail))
	e.spanBytes = shortSpanBytes
	if e.tableAt > math.MaxUint16 {
		e.spanBytes = longSpanBytes
	}
	e.stored = uint16(d.seen & (1<<coreSpans - 1))
	for left := e.stored; left != 0; left &= left - 1 {
		dst = e.appendSpan(dst, d.core[bits.TrailingZeros16(left)])
	}
	for _, a := range d.attrs {
		dst = e.appendSpan(dst, a.name)
		dst = e.appendSpan(dst, a.value)
	}
	return dst
}

func (e *Event) appendSpan(dst []byte, s span) []byte {
	if e.spanBytes == shortSpanBytes {
		return binary.LittleEndian.AppendUint32(dst, s.offset|s.length<<16)
	}
	return binary.LittleEndian.AppendUint64(dst, uint64(s.offset)|uint64(s.length)<<32)
}

// spanAt returns span i of the table.
func (e *Event) spanAt(i int) span {
	table := e.bytes()[e.tableAt:]
	if e.spanBytes == shortSpanBytes {
		both := binary.LittleEndian.Uint32(table[i*shortSpanBytes:])
		return span{both & math.MaxUint16, both >> 16}
	}
	both := binary.LittleEndian.Uint64(table[i*longSpanBytes:])
	return span{uint32(both), uint32(both >> 32)}
}

func (e *Event) textOf(s span) string { return e.body[s.offset : s.offset+s.length] }

// coreString returns a stored core attribute, or "" if it is absent.
func (e *Event) coreString(c core) string {
	bit := uint16(1) << c
	if e.stored&bit == 0 {
		return ""
	}
	return e.textOf(e.spanAt(bits.OnesCount16(e.stored & (bit - 1))))
}

// attrCount returns the number of extension attributes.
func (e *Event) attrCount() int {
	spans := (len(e.body) - int(e.tableAt)) / shortSpanBytes
	if e.spanBytes == longSpanBytes {
		spans /= 2
	}
	return (spans - bits.OnesCount16(e.stored)) / 2
}

func (e *Event) attrName(i int) string {
	return e.textOf(e.spanAt(bits.OnesCount16(e.stored) + 2*i))
}

func (e *Event) attrValue(i int) Value {
	s := e.spanAt(bits.OnesCount16(e.stored) + 2*i + 1)
	v := Value{text: e.textOf(s), kind: KindInteger}
	isDecoded := s.offset >= e.textEnd
	switch {
	case isDecoded || e.body[s.offset-1] == '"':
		v.kind = KindString
	case v.text[0] == 't' || v.text[0] == 'f':
		v.kind = KindBool
	}
	return v
}
