package syncwire

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// maxDepth is the deepest nesting of objects and arrays in a body. Envelopes
// are three levels deep; one word holds the kinds of all open containers.
const maxDepth = 64

// keepBytes limits the scratch retained between bodies.
const keepBytes = 64 << 10

// mark is the reason why lexer.run returned.
type mark uint8

const (
	markMore    mark = iota // the piece is used up
	markFail                // invalid JSON; see reason
	markOver                // what is captured exceeds its limit
	markName                // the byte before i opened a member name
	markNameEnd             // a member name ends at i
	markBegin               // the byte before i is the first of a value
	markEnd                 // a value ends at i
)

// state is what the lexer expects, or what it is in the middle of.
type state uint8

const (
	wantValue     state = iota
	wantFirst           // the first element of an array, or its end
	wantName            // after a comma
	wantFirstName       // the first name of an object, or its end
	wantColon
	wantNext    // a comma or a closing bracket
	wantNothing // the value of the body is complete
	inString    // from here on white space is content, or ends the token
	inEscape
	inHex
	inRune
	inLiteral
	inMinus
	inZero
	inWhole
	inPoint
	inFraction
	inExponent
	inExponentSign
	inExponentDigits
)

// lexer validates one JSON text (RFC 8259, UTF-8) incrementally, which
// rawjson.Scanner cannot do. It stops at names and values nested at most watch
// levels deep. On request it captures the input, without white space between
// tokens. The zero value is at the start of a text and watches only the
// outermost value.
type lexer struct {
	state  state
	isName bool   // the current string is a member name
	depth  int    // open containers
	open   uint64 // one bit for each of them, set for an object
	watch  int
	level  int // nesting depth of the last mark
	reason string

	hexLeft int
	part    [4]byte // an incomplete character
	partLen int
	literal string // what is left of true, false or null

	// The capture is kept followed by the current piece, starting at from.
	capturing bool
	from      int
	limit     int // in bytes
	kept      []byte
}

func (x *lexer) reset() {
	kept := x.kept[:0]
	if cap(kept) > keepBytes {
		kept = nil
	}
	*x = lexer{kept: kept}
}

// run scans from p[i] to the next mark and returns its offset; for markFail,
// that of the first invalid byte. Call it with the same p until it returns
// markMore; p is borrowed until then. The caller stops capturing after markOver
// or an end mark.
func (x *lexer) run(p []byte, i int) (int, mark) {
	if x.reason != "" {
		return i, markFail
	}
	for i < len(p) {
		var m mark
		if x.state >= inString {
			i, m = x.token(p, i)
		} else if c := p[i]; rawjson.IsSpace(c) {
			i, m = x.space(p, i)
		} else if m = x.punctuation(c); m != markFail {
			i++
		} else {
			x.nameEncoding(c)
		}
		if m == markFail && x.exceeds(i) {
			m = markOver // the limit was hit first, however the input was split (SYNCWIRE-4)
		}
		if m != markMore {
			return i, m
		}
	}
	if x.capturing && !x.keep(p, i) {
		return i, markOver
	}
	x.from = 0
	return i, markMore
}

// fail records a syntax error.
func (x *lexer) fail(reason string) mark {
	x.reason = reason
	return markFail
}

// nameEncoding improves the reason if the unexpected byte c is what a byte order
// mark or UTF-16 has at the start of a text. No further byte may have arrived.
func (x *lexer) nameEncoding(c byte) {
	switch {
	case x.depth == 0 && c == 0xef:
		x.reason = rawjson.ByteOrderMarkFault
	case x.depth == 0 && c >= 0xfe, x.depth <= 1 && c == 0:
		x.reason = "UTF-16 or binary data instead of UTF-8"
	}
}

// capture starts capturing at offset from in the current piece.
func (x *lexer) capture(from, limit int) {
	x.capturing = true
	x.from = from
	x.limit = limit
	x.kept = x.kept[:0]
}

// captured ends the capture at p[i] and returns it, borrowed until the next
// call of run or capture. It reports false when it exceeds its limit.
func (x *lexer) captured(p []byte, i int) ([]byte, bool) {
	x.capturing = false
	if x.overLimit(i) {
		return nil, false
	}
	if len(x.kept) == 0 {
		return p[x.from:i], true
	}
	x.kept = append(x.kept, p[x.from:i]...)
	return x.kept, true
}

func (x *lexer) exceeds(i int) bool { return x.capturing && x.overLimit(i) }

func (x *lexer) overLimit(i int) bool { return len(x.kept)+i-x.from > x.limit }

// keep moves the capture up to p[i] into kept, within the limit.
func (x *lexer) keep(p []byte, i int) bool {
	if x.overLimit(i) {
		return false
	}
	x.kept = append(x.kept, p[x.from:i]...)
	return true
}

// space skips white space between tokens.
func (x *lexer) space(p []byte, i int) (int, mark) {
	if x.capturing && !x.keep(p, i) {
		return i, markOver
	}
	for i < len(p) && rawjson.IsSpace(p[i]) {
		i++
	}
	x.from = i
	return i, markMore
}

// punctuation consumes the byte c between tokens.
func (x *lexer) punctuation(c byte) mark {
	switch x.state {
	case wantValue:
		return x.begin(c)
	case wantFirst:
		if c == ']' {
			return x.close()
		}
		return x.begin(c)
	case wantName, wantFirstName:
		if c == '"' {
			x.state = inString
			x.isName = true
			x.level = x.depth
			return x.report(markName)
		}
		if c == '}' && x.state == wantFirstName {
			return x.close()
		}
		return x.fail("expected a member name")
	case wantColon:
		if c == ':' {
			x.state = wantValue
			return markMore
		}
		return x.fail("expected a colon")
	case wantNext:
		return x.next(c)
	}
	return x.fail("unexpected text after the value")
}

// next consumes the byte after a value inside a container.
func (x *lexer) next(c byte) mark {
	object := x.open>>(x.depth-1)&1 != 0
	switch {
	case c == ',' && object:
		x.state = wantName
	case c == ',':
		x.state = wantValue
	case c == '}' && object, c == ']' && !object:
		return x.close()
	default:
		return x.fail("expected a comma or a closing bracket")
	}
	return markMore
}

// begin consumes the first byte of a value.
func (x *lexer) begin(c byte) mark {
	x.level, x.isName = x.depth, false
	switch {
	case c == '{':
		x.state = wantFirstName
		return x.push(1)
	case c == '[':
		x.state = wantFirst
		return x.push(0)
	case c == '"':
		x.state = inString
	case c == '-':
		x.state = inMinus
	case c == '0':
		x.state = inZero
	case rawjson.IsDigit(c):
		x.state = inWhole
	case c == 't':
		x.state, x.literal = inLiteral, "rue"
	case c == 'f':
		x.state, x.literal = inLiteral, "alse"
	case c == 'n':
		x.state, x.literal = inLiteral, "ull"
	default:
		return x.fail("expected a value")
	}
	return x.report(markBegin)
}

func (x *lexer) push(object uint64) mark {
	if x.depth == maxDepth {
		return x.fail(fmt.Sprintf("nested too deep: more than %d levels (fixed limit)", maxDepth))
	}
	x.open = x.open&^(1<<x.depth) | object<<x.depth
	x.depth++
	return x.report(markBegin)
}

// close consumes the closing bracket of the innermost container.
func (x *lexer) close() mark {
	x.depth--
	return x.ended()
}

// ended notes that a value is complete.
func (x *lexer) ended() mark {
	x.level = x.depth
	if x.depth == 0 {
		x.state = wantNothing
	} else {
		x.state = wantNext
	}
	return x.report(markEnd)
}

// report returns m if the current depth is watched.
func (x *lexer) report(m mark) mark {
	if x.level > x.watch {
		return markMore
	}
	return m
}
