package http1

import (
	"bytes"
	"iter"
	"unicode/utf8"
)

// QueryValue returns the value of the first parameter of that name in a query
// string, read as HTML form data (WHATWG URL, application/x-www-form-urlencoded
// parsing; R33): "&" alone separates, "+" is a space, a broken percent escape
// stays as it is, and invalid UTF-8 after decoding becomes U+FFFD.
//
// A parameter that is present but empty counts as absent (R34), even if a later
// one of the same name is not. name is ASCII. rawQuery is borrowed until
// return; the result is a copy. It allocates nothing but the result, unless a
// value that needs decoding is longer than 256 octets. Any goroutine.
func QueryValue(rawQuery []byte, name string) (value string, ok bool) {
	for len(rawQuery) > 0 {
		var pair []byte
		pair, rawQuery, _ = bytes.Cut(rawQuery, []byte("&"))
		rawName, rawValue, _ := bytes.Cut(pair, []byte("="))
		if len(pair) > 0 && formEqual(rawName, name) {
			return formDecode(rawValue), len(rawValue) > 0
		}
	}
	return "", false
}

// QueryValues returns all values of a parameter that are not empty, decoded as by
// QueryValue, or nil if there are none. Any goroutine.
func QueryValues(rawQuery []byte, name string) (values []string) {
	for pair := range bytes.SplitSeq(rawQuery, []byte("&")) {
		if value, ok := QueryValue(pair, name); ok {
			values = append(values, value)
		}
	}
	return values
}

// QueryPairs returns the name and value of each parameter that has a name, both decoded
// as by QueryValue. rawQuery is borrowed until the iteration ends. Any goroutine.
func QueryPairs(rawQuery []byte) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for pair := range bytes.SplitSeq(rawQuery, []byte("&")) {
			name, value, _ := bytes.Cut(pair, []byte("="))
			if len(name) > 0 && !yield(formDecode(name), formDecode(value)) {
				return
			}
		}
	}
}

// RepeatedQuery returns the first of names that occurs in a query string with
// different values, or "". Names and values are decoded as by QueryValue. Empty
// values count, because an empty first value hides the second. Any goroutine.
func RepeatedQuery(rawQuery []byte, names ...string) string {
	for _, name := range names {
		var first []byte
		seen := false
		for pair := range bytes.SplitSeq(rawQuery, []byte("&")) {
			switch rawName, value, _ := bytes.Cut(pair, []byte("=")); {
			case !formEqual(rawName, name):
			case !seen:
				first, seen = value, true
			case !sameOctets(first, value):
				return name
			}
		}
	}
	return ""
}

// sameOctets reports whether a and b decode to the same octets.
func sameOctets(a, b []byte) bool {
	for len(a) > 0 && len(b) > 0 {
		x, n := formOctet(a)
		y, k := formOctet(b)
		if x != y {
			return false
		}
		a, b = a[n:], b[k:]
	}
	return len(a) == len(b)
}

// formEqual reports whether raw decodes to name.
func formEqual(raw []byte, name string) bool {
	if len(raw) < len(name) || len(raw) > 3*len(name) {
		return false
	}
	matched := 0
	for len(raw) > 0 {
		c, n := formOctet(raw)
		if matched == len(name) || name[matched] != c {
			return false
		}
		raw = raw[n:]
		matched++
	}
	return matched == len(name)
}

// formOctet decodes the first octet of the non-empty raw and also returns its
// encoded length.
func formOctet(raw []byte) (c byte, n int) {
	switch raw[0] {
	case '+':
		return ' ', 1
	case '%':
		if len(raw) > 2 {
			hi, lo := unhex(raw[1]), unhex(raw[2])
			if hi >= 0 && lo >= 0 {
				return byte(hi<<4 | lo), 3
			}
		}
	}
	return raw[0], 1
}

// formDecode decodes a value. Most values hold nothing to decode.
func formDecode(raw []byte) string {
	if bytes.IndexByte(raw, '%') < 0 && bytes.IndexByte(raw, '+') < 0 && utf8.Valid(raw) {
		return string(raw)
	}
	var space [256]byte
	decoded := space[:0]
	for len(raw) > 0 {
		c, n := formOctet(raw)
		decoded = append(decoded, c)
		raw = raw[n:]
	}
	if utf8.Valid(decoded) {
		return string(decoded)
	}
	return string(replaceInvalid(make([]byte, 0, 2*len(decoded)), decoded))
}

// replaceInvalid appends b to dst with one U+FFFD for each maximal part of an
// ill-formed sequence, as the WHATWG decoder does. (The Go library puts one for
// each octet, or one for a whole run.)
func replaceInvalid(dst, b []byte) []byte {
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		if r == utf8.RuneError && n == 1 && !utf8.FullRune(b[:1]) {
			for n < len(b) && !utf8.FullRune(b[:n+1]) {
				n++
			}
		}
		dst = utf8.AppendRune(dst, r)
		b = b[n:]
	}
	return dst
}
