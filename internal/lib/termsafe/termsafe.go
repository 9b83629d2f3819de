package termsafe

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Truncate returns text if it has at most maxBytes. Otherwise it cuts text at a
// character boundary within maxBytes and appends mark.
func Truncate(text string, maxBytes int, mark string) string {
	if len(text) <= maxBytes {
		return text
	}
	for maxBytes > 0 && !utf8.RuneStart(text[maxBytes]) {
		maxBytes--
	}
	return text[:maxBytes] + mark
}

// Replace substitutes mark for each unprintable character and invalid byte.
func Replace(text string, mark rune) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return mark
		}
		return r
	}, text)
}

// Printable returns at most maxBytes of text, with '?' for what is unprintable.
func Printable(text string, maxBytes int) string { return Replace(Truncate(text, maxBytes, ""), '?') }

// Safe reports whether r, decoded from size bytes, may be printed unescaped.
func Safe(r rune, size int) bool {
	if r == utf8.RuneError && size <= 1 {
		return false
	}
	switch r {
	case '\u200c', '\u200d': // the joiners
		return true
	case '\u2028', '\u2029':
		return false
	}
	return unicode.IsPrint(r) || unicode.Is(unicode.Zs, r)
}

const hexDigits = "0123456789abcdef"

// AppendEscape appends the escape for r, decoded from size bytes. If these were
// invalid UTF-8, it escapes first, the first byte.
func AppendEscape(dst []byte, r rune, size int, first byte) []byte {
	if r == utf8.RuneError && size <= 1 {
		r = rune(first)
	}
	letter, digits := byte('U'), 8
	switch {
	case r == '\n':
		return append(dst, `\n`...)
	case r == '\r':
		return append(dst, `\r`...)
	case r == '\t':
		return append(dst, `\t`...)
	case r < 0x100:
		letter, digits = 'x', 2
	case r < 0x10000:
		letter, digits = 'u', 4
	}
	dst = append(dst, '\\', letter)
	for shift := 4 * (digits - 1); shift >= 0; shift -= 4 {
		dst = append(dst, hexDigits[r>>shift&15])
	}
	return dst
}

// ForLog shortens a value from a client to what a log line shows.
func ForLog(text string) string {
	const maxBytes = 128
	return Truncate(text, maxBytes, "...")
}
