package client

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// maxDepth is the deepest nesting that the relay accepts.
const maxDepth = 1024

// digest returns the digest of a question's data (R1730). Data that has no
// canonical form is hashed as it stands, and so matches no question.
func digest(data value) string {
	form, _ := canonical(data, maxDepth)
	if form == nil {
		form = data
	}
	sum := sha256.Sum256(form)
	return hex.EncodeToString(sum[:])
}

// canonical is like cutValue, but returns the value in the form of RFC 8785. The
// form is nil if an object repeats a name, or if the nesting exceeds depth.
func canonical(text []byte, depth int) (form, rest []byte) {
	if text[0] != '{' && text[0] != '[' {
		v, rest := cutValue(text)
		return canonicalScalar(v), rest
	}
	if depth == 0 {
		return nil, nil
	}
	type part struct {
		name []uint16
		form []byte
	}
	var parts []part
	for rest = skipSeparators(text[1:]); rest[0] != '}' && rest[0] != ']'; {
		var p part
		if text[0] == '{' {
			var name value
			name, rest = cutValue(rest)
			p.name = codeUnits(name)
			p.form = append(quoteUnits(p.name), ':')
		}
		form, rest = canonical(rest, depth-1)
		if form == nil {
			return nil, nil
		}
		p.form = append(p.form, form...)
		parts = append(parts, p)
	}
	slices.SortStableFunc(parts, func(a, b part) int { return slices.Compare(a.name, b.name) })
	form = []byte{text[0]}
	for i, p := range parts {
		if i > 0 {
			if text[0] == '{' && slices.Equal(p.name, parts[i-1].name) {
				return nil, nil
			}
			form = append(form, ',')
		}
		form = append(form, p.form...)
	}
	return append(form, rest[0]), skipSeparators(rest[1:])
}

func canonicalScalar(v value) []byte {
	switch v[0] {
	case '"':
		return quoteUnits(codeUnits(v))
	case 't', 'f', 'n':
		return v
	}
	number, err := strconv.ParseFloat(string(v), 64)
	switch {
	case err != nil: // out of range
		return []byte("null")
	case number == 0: // also -0
		return []byte("0")
	}
	return encode(number) // package json spells numbers as ECMAScript does
}

// The characters that have a short escape, and the letters of those escapes.
const (
	escapedCharacters = "\"\\\b\f\n\r\t"
	escapeLetters     = `"\bfnrt`
)

// codeUnits returns a JSON string in UTF-16. Unlike package json, it keeps lone
// surrogates.
func codeUnits(quoted value) (units []uint16) {
	for rest := quoted[1 : len(quoted)-1]; ; {
		plain, escape, found := bytes.Cut(rest, []byte{'\\'})
		units = append(units, utf16.Encode(bytes.Runes(plain))...)
		if !found {
			return units
		}
		unit := uint64(escape[0])
		rest = escape[1:]
		if i := strings.IndexByte(escapeLetters, escape[0]); i >= 0 {
			unit = uint64(escapedCharacters[i])
		} else if escape[0] == 'u' {
			unit, _ = strconv.ParseUint(string(rest[:4]), 16, 16) // the text is valid
			rest = rest[4:]
		}
		units = append(units, uint16(unit))
	}
}

// quoteUnits spells a string as JSON.stringify does.
func quoteUnits(units []uint16) []byte {
	out := []byte{'"'}
	for i := 0; i < len(units); i++ {
		r := rune(units[i])
		if utf16.IsSurrogate(r) && i+1 < len(units) {
			if pair := utf16.DecodeRune(r, rune(units[i+1])); pair > 0xffff {
				r = pair
				i++
			}
		}
		switch short := strings.IndexRune(escapedCharacters, r); {
		case short >= 0:
			out = append(out, '\\', escapeLetters[short])
		case r < ' ', utf16.IsSurrogate(r):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, string(r)...)
		}
	}
	return append(out, '"')
}
