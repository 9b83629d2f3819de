package canon

import (
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

const lowerHex = "0123456789abcdef"

// Quoted reads a string whose opening quote is next.
func (c *Writer) Quoted() error {
	c.Out = append(c.Out, '"')
	c.At++
	for {
		end := rawjson.PlainEnd(c.Src, c.At)
		c.Out = append(c.Out, c.Src[c.At:end]...)
		if c.At = end; c.At == len(c.Src) {
			return c.Fail("a string does not end")
		}
		switch b := c.Src[c.At]; {
		case b == '"':
			c.At++
			c.Out = append(c.Out, '"')
			return nil
		case b == '\\':
			if err := c.escape(); err != nil {
				return err
			}
		case b < ' ':
			return c.Fail("control character in a string")
		default:
			if err := c.beyondASCII(); err != nil {
				return err
			}
		}
	}
}

func (c *Writer) beyondASCII() error {
	from := c.At
	for c.At < len(c.Src) && c.Src[c.At] >= utf8.RuneSelf {
		r, size := utf8.DecodeRune(c.Src[c.At:])
		if r == utf8.RuneError && size == 1 {
			return c.Fail("invalid UTF-8")
		}
		c.At += size
	}
	c.Out = append(c.Out, c.Src[from:c.At]...)
	return nil
}

// escape reads an escape, and spells it canonically.
func (c *Writer) escape() error {
	if c.At+1 == len(c.Src) {
		return c.Fail("a string does not end")
	}
	var r rune
	switch b := c.Src[c.At+1]; b {
	case '"', '\\', '/':
		r = rune(b)
	case 'b':
		r = '\b'
	case 'f':
		r = '\f'
	case 'n':
		r = '\n'
	case 'r':
		r = '\r'
	case 't':
		r = '\t'
	case 'u':
		return c.hexEscape()
	default:
		return c.Fail("invalid escape in a string")
	}
	c.At += 2
	c.Out = appendUnit(c.Out, r)
	return nil
}

// hexEscape reads \uXXXX, both halves of a surrogate pair at once.
func (c *Writer) hexEscape() error {
	r, ok := rawjson.Hex4(c.Src[c.At+2:])
	if !ok {
		return c.Fail("invalid escape in a string")
	}
	c.At += 6
	if rest := c.Src[c.At:]; isHighHalf(r) && len(rest) >= 6 && rest[0] == '\\' && rest[1] == 'u' {
		if low, ok := rawjson.Hex4(rest[2:]); ok && isLowHalf(low) {
			r = (r-highStart)<<10 + (low - lowStart) + beyondBasic
			c.At += 6
		}
	}
	c.Out = appendUnit(c.Out, r)
	return nil
}

// appendUnit appends a character or lone surrogate with canonical escaping (RFC
// 8785, section 3.2.2.2).
func appendUnit(dst []byte, r rune) []byte {
	switch {
	case r == '"' || r == '\\':
		return append(dst, '\\', byte(r))
	case r >= ' ' && !isSurrogate(r):
		return utf8.AppendRune(dst, r)
	case r < ' ' && shortEscape[r] != 0:
		return append(dst, '\\', shortEscape[r])
	}
	return append(dst, '\\', 'u', lowerHex[r>>12&15], lowerHex[r>>8&15], lowerHex[r>>4&15], lowerHex[r&15])
}

var shortEscape = [' ']byte{'\b': 'b', '\t': 't', '\n': 'n', '\f': 'f', '\r': 'r'}

const (
	highStart   = 0xD800
	lowStart    = 0xDC00
	lowEnd      = 0xE000
	beyondBasic = 0x10000
)

func isSurrogate(r rune) bool { return r >= highStart && r < lowEnd }

func isHighHalf(r rune) bool { return r >= highStart && r < lowStart }

func isLowHalf(r rune) bool { return r >= lowStart && r < lowEnd }

// compareNames compares two unquoted canonical strings by UTF-16 code units,
// like JavaScript and RFC 8785, section 3.2.3.
func compareNames(a, b []byte) int {
	for len(a) > 0 && len(b) > 0 {
		x, y := rune(a[0]), rune(b[0])
		wide := x|y >= utf8.RuneSelf || x == '\\' || y == '\\'
		if !wide {
			if x != y {
				return int(x - y)
			}
			a, b = a[1:], b[1:]
			continue
		}
		x, xSize := UnitAt(a)
		y, ySize := UnitAt(b)
		if x == y {
			a, b = a[xSize:], b[ySize:]
			continue
		}
		if first, other := firstUnit(x), firstUnit(y); first != other {
			return int(first - other)
		}
		return int(secondUnit(x, a[xSize:]) - secondUnit(y, b[ySize:]))
	}
	return len(a) - len(b)
}

// UnitAt decodes the character or lone surrogate at the start of p.
func UnitAt(p []byte) (rune, int) {
	if p[0] != '\\' {
		return utf8.DecodeRune(p)
	}
	switch p[1] {
	case 'u':
		r, _ := rawjson.Hex4(p[2:])
		return r, 6
	case 'b':
		return '\b', 2
	case 't':
		return '\t', 2
	case 'n':
		return '\n', 2
	case 'f':
		return '\f', 2
	case 'r':
		return '\r', 2
	}
	return rune(p[1]), 2
}

// firstUnit returns the first code unit of a character.
func firstUnit(r rune) rune {
	if r >= beyondBasic {
		return highStart + (r-beyondBasic)>>10
	}
	return r
}

// secondUnit returns the code unit after r's first. For a lone surrogate that
// is the first unit of rest, or -1 if rest is empty. A low surrogate never
// follows a lone high one, so different characters with equal first units
// differ here.
func secondUnit(r rune, rest []byte) rune {
	if r >= beyondBasic {
		return lowStart + (r-beyondBasic)&0x3FF
	}
	if len(rest) == 0 {
		return -1
	}
	next, _ := UnitAt(rest)
	return firstUnit(next)
}
