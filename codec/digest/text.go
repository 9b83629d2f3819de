package digest

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The characters that have a short escape, and the letters of those escapes.
const (
	escapedCharacters = "\"\\\b\f\n\r\t"
	escapeLetters     = `"\bfnrt`
)

// quoted spells a string as JSON.stringify does.
func (w *writer) quoted() {
	w.copy(1)
	for {
		plain := 0
		for _, c := range w.rest {
			if c == '"' || c == '\\' {
				break
			}
			plain++
		}
		w.copy(plain)
		if w.rest[0] == '"' {
			w.copy(1)
			return
		}
		r, size := decode(w.rest)
		w.rest = w.rest[size:]
		w.out = appendCharacter(w.out, r)
	}
}

// decode returns the character or lone surrogate at the start of a part of a valid JSON string.
func decode(text []byte) (r rune, size int) {
	if text[0] != '\\' {
		return utf8.DecodeRune(text)
	}
	if i := strings.IndexByte(escapeLetters, text[1]); i >= 0 {
		return rune(escapedCharacters[i]), 2
	}
	if text[1] != 'u' {
		return rune(text[1]), 2
	}
	r = hex4(text[2:])
	if len(text) >= 12 && text[6] == '\\' && text[7] == 'u' {
		if pair := utf16.DecodeRune(r, hex4(text[8:])); pair != utf8.RuneError {
			return pair, 12
		}
	}
	return r, 6
}

func hex4(digits []byte) rune {
	unit, _ := strconv.ParseUint(string(digits[:4]), 16, 16) // the text is valid
	return rune(unit)
}

func appendCharacter(dst []byte, r rune) []byte {
	const digits = "0123456789abcdef"
	switch short := strings.IndexRune(escapedCharacters, r); {
	case short >= 0:
		return append(dst, '\\', escapeLetters[short])
	case r < ' ', utf16.IsSurrogate(r):
		return append(dst, '\\', 'u', digits[r>>12], digits[r>>8&15], digits[r>>4&15], digits[r&15])
	}
	return utf8.AppendRune(dst, r)
}

// units reads the inside of a valid JSON string in UTF-16.
type units struct {
	rest []byte
	low  rune // the second half of the last character, or 0
}

// next returns the next code unit, or -1 at the end.
func (u *units) next() rune {
	if low := u.low; low != 0 {
		u.low = 0
		return low
	}
	if len(u.rest) == 0 {
		return -1
	}
	r, size := decode(u.rest)
	u.rest = u.rest[size:]
	if r > 0xffff {
		r, u.low = utf16.EncodeRune(r)
	}
	return r
}

// compareNames orders names by their code units, as RFC 8785 does in section 3.2.3.
func compareNames(a, b []byte) int {
	x, y := units{rest: a}, units{rest: b}
	for {
		if p, q := x.next(), y.next(); p != q || p < 0 {
			return cmp.Compare(p, q)
		}
	}
}

// CodeUnits returns a valid JSON string, given with its quotes, in UTF-16. Unlike package
// json, it keeps lone surrogates.
func CodeUnits(quoted []byte) (all []uint16) {
	u := units{rest: quoted[1 : len(quoted)-1]}
	for r := u.next(); r >= 0; r = u.next() {
		all = append(all, uint16(r))
	}
	return all
}
