package input

import (
	"io"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// arrayState is the reader's position relative to a top-level array.
type arrayState uint8

const (
	outside arrayState = iota
	afterBracket
	afterElement
	afterComma
)

// seekElement consumes the punctuation of arrays, and reports whether an element
// comes next.
func (r *Reader) seekElement() (bool, error) {
	for !r.ndjson && r.unread == nil {
		line := r.line
		c, err := r.skipSpace()
		switch {
		case err == io.EOF && r.array != outside:
			return false, &FormatError{line, "the array has no closing ]; check whether the input is truncated"}
		case err != nil:
			return false, err
		case r.array == outside:
			if c != '[' || !r.startsArray() {
				return false, nil
			}
			r.array, r.index = afterBracket, 0
		case c == ']' && r.array != afterComma:
			r.array = outside
		case c == ',' && r.array == afterElement:
			r.array = afterComma
		case c == ',' || c == ']':
			return false, &FormatError{line, "stray comma in the array; remove it"}
		case r.array == afterElement:
			return false, &FormatError{line, "expected a comma or ] after the array element"}
		default:
			return true, nil
		}
		r.consume([]byte{c})
	}
	return false, nil
}

// startsArray reports whether the bracket that comes next opens an array of
// objects, unlike that of a log line such as "[INFO] started" or "[{a 1}]".
func (r *Reader) startsArray() bool {
	for i, inObject := 1, false; ; i++ {
		p, err := r.in.Peek(i + 1)
		if err != nil {
			return false
		}
		switch c := p[i]; {
		case c == '\n':
			return true
		case rawjson.IsSpace(c):
		case inObject:
			return c == '"' || c == '}'
		case c == '{':
			inObject = true
		default:
			return c == ']'
		}
	}
}

// element reads one array element. It does not read by line, because a whole
// array may be on one.
func (r *Reader) element() (Record, error) {
	r.index++
	rec := Record{Line: r.line, Column: r.column, Element: r.index}
	r.array, r.piece = afterElement, r.piece[:0]
	for n := (nesting{}); ; {
		p, err := r.buffered()
		if err == io.EOF {
			err = &FormatError{rec.Line, "the array element that starts here does not end; check its brackets, and whether the input is truncated"}
		}
		if err != nil {
			return rec, err
		}
		end, done := n.scan(p)
		r.piece = r.keep(r.piece, p[:end])
		r.consume(p[:end])
		if done {
			return r.withText(rec, r.piece), nil
		}
	}
}
