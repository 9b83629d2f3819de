package rawjson

import "unicode/utf8"

// Quoter writes JSON strings. The wire formats differ in how they escape
// control characters, so each has its own. A Quoter is immutable.
type Quoter struct {
	escapes [utf8.RuneSelf]byte // the byte after the backslash; 0 for no escape
}

// NewQuoter returns a Quoter that escapes what RFC 8259, section 7 requires,
// and the ASCII characters in extra. The control characters in short, a subset
// of "\b\f\n\r\t", get two-character escapes; the others get \u00XX.
func NewQuoter(short, extra string) *Quoter {
	q := new(Quoter)
	for c := range ' ' {
		q.escapes[c] = 'u'
	}
	for _, c := range extra {
		q.escapes[c] = 'u'
	}
	for _, c := range short {
		q.escapes[c] = [...]byte{'\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}[c]
	}
	q.escapes['"'], q.escapes['\\'] = '"', '\\'
	return q
}

// Append appends s in quotes. Invalid UTF-8 bytes become U+FFFD.
func (q *Quoter) Append(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); i++ {
		if c := s[i]; c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s[i:])
			if size == 1 {
				dst = utf8.AppendRune(append(dst, s[start:i]...), r)
				start = i + 1
			}
			i += size - 1
		} else if escape := q.escapes[c]; escape != 0 {
			dst = append(append(dst, s[start:i]...), '\\', escape)
			if escape == 'u' {
				dst = append(dst, '0', '0', hex[c>>4], hex[c&15])
			}
			start = i + 1
		}
	}
	return append(append(dst, s[start:]...), '"')
}

var defaultQuoter = NewQuoter("\n\r\t", "")

// AppendQuoted is Quoter.Append with short escapes for LF, CR and tab.
func AppendQuoted(dst []byte, s string) []byte { return defaultQuoter.Append(dst, s) }
