package rawjson

import (
	"encoding/binary"
	"math/bits"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/internal/fastutf8"
)

// scanString scans the string whose opening quote is at i. It returns the
// offset after the closing quote and whether there are escapes inside.
func (s *Scanner) scanString(i int) (end int, escaped bool) { return s.scanStringFrom(i + 1) }

// scanStringFrom is scanString from an offset inside the string, before any escape.
func (s *Scanner) scanStringFrom(i int) (end int, escaped bool) {
	b := s.text
	for {
		if i = skipWords(b, i); i >= len(b) {
			return s.Fail(i, "unexpected end of text in a string"), false
		}
		switch c := b[i]; {
		case c == '"':
			return i + 1, escaped
		case c == '\\':
			escaped = true
			if i = s.scanEscape(i); i < 0 {
				return -1, false
			}
		case c < ' ':
			return s.Fail(i, "control character in a string"), false
		case c >= utf8.RuneSelf:
			if i = s.scanRunes(i); i < 0 {
				return -1, false
			}
		default: // in a long string, or among the last seven bytes of the text
			i = skipBlocks(b, i+1)
		}
	}
}

// scanRunes scans at least the character beyond ASCII at i. In a long text it
// checks the UTF-8 of a whole piece, and then looks only for the bytes that matter
// to JSON. An invalid piece is read character by character, to locate the error.
func (s *Scanner) scanRunes(i int) int {
	b := s.text
	if i >= s.checkedEnd && len(b)-i >= fastutf8.MinBytes {
		s.checkedEnd = i + fastutf8.PieceEnd(b[i:])
		s.validStart = s.checkedEnd
		if fastutf8.Valid(b[i:s.checkedEnd]) {
			s.validStart = i
		}
	}
	if s.validStart <= i && i < s.checkedEnd {
		for piece := b[:s.checkedEnd]; i+8 <= len(piece); i += 8 {
			w := binary.LittleEndian.Uint64(piece[i:])
			if m := specials(w) &^ w & eachHigh; m != 0 { // the specials within ASCII
				return i + bits.TrailingZeros64(m)>>3
			}
		}
		for i < s.checkedEnd && !utf8.RuneStart(b[i]) { // the last word may have split a character
			i++
		}
	}
	for i < len(b) && b[i] >= utf8.RuneSelf {
		r, size := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && size == 1 {
			return s.Fail(i, "invalid UTF-8")
		}
		i += size
	}
	return i
}

// scanEscape scans the escape whose backslash is at i.
func (s *Scanner) scanEscape(i int) int {
	b := s.text
	if i+1 >= len(b) {
		return s.Fail(len(b), "unexpected end of text in a string")
	}
	switch b[i+1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case 'u':
		if _, ok := Hex4(b[i+2:]); ok {
			return i + 6
		}
	}
	return s.Fail(i, "invalid escape in a string")
}

// scanScalar scans the string, number or literal at i.
func (s *Scanner) scanScalar(i int) int {
	b := s.text
	if i >= len(b) {
		return s.Fail(i, "unexpected end of text")
	}
	switch c := b[i]; {
	case c == '"':
		i, _ = s.scanString(i)
		return i
	case c == '-' || IsDigit(c):
		return s.scanNumber(i)
	case c == 't':
		return s.scanLiteral(i, "true")
	case c == 'f':
		return s.scanLiteral(i, "false")
	case c == 'n':
		return s.scanLiteral(i, "null")
	}
	return s.Fail(i, "expected a value")
}

func (s *Scanner) scanLiteral(i int, literal string) int {
	if rest := s.text[i:]; len(rest) >= len(literal) &&
		string(rest[:len(literal)]) == literal {
		return i + len(literal)
	}
	return s.Fail(i, "expected a value")
}

// scanNumber scans the number at i. The caller checks what follows.
func (s *Scanner) scanNumber(i int) int {
	end, ok := NumberEnd(s.text, i)
	if !ok {
		return s.Fail(i, "invalid number")
	}
	return end
}
