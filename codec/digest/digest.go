package digest

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// maxDepth is the deepest nesting that the relay accepts.
const maxDepth = 1024

// Of returns the digest of a text in lower-case hexadecimal, and reports whether the text is
// JSON. A text without a canonical form is hashed as it stands, and so matches no question.
func Of(text []byte) (digest string, isJSON bool) {
	form, isJSON := canonical(text)
	if form == nil {
		form = text
	}
	sum := sha256.Sum256(form)
	return hex.EncodeToString(sum[:]), isJSON
}

// Canonical returns a text in the form of RFC 8785. It returns nil if readers could disagree on
// what the text says: for invalid JSON or UTF-8, a repeated name, or more than 1,024 levels.
func Canonical(text []byte) []byte {
	form, _ := canonical(text)
	return form
}

func canonical(text []byte) (form []byte, isJSON bool) {
	if !json.Valid(text) {
		return nil, false
	}
	w := writer{rest: text, out: make([]byte, 0, len(text))}
	if !utf8.Valid(text) || !w.value(maxDepth) {
		return nil, true
	}
	return w.out, true
}

// writer reads valid JSON text, and writes its canonical form.
type writer struct {
	rest, out []byte
	members   []member // of all open objects, the outermost first
	sorted    []byte   // scratch for sortMembers
}

// member locates a member in writer.out. Its quoted name ends at colon.
type member struct{ start, colon, end int }

// peek skips white space and separators, and returns the next byte.
func (w *writer) peek() byte {
	for w.rest[0] <= ' ' || w.rest[0] == ',' || w.rest[0] == ':' {
		w.rest = w.rest[1:]
	}
	return w.rest[0]
}

func (w *writer) copy(n int) {
	w.out = append(w.out, w.rest[:n]...)
	w.rest = w.rest[n:]
}

// value reports whether the next value has a canonical form.
func (w *writer) value(depth int) bool {
	switch w.peek() {
	case '{', '[':
		return depth > 0 && w.container(depth-1)
	case '"':
		w.quoted()
	case 't', 'n':
		w.copy(len("true"))
	case 'f':
		w.copy(len("false"))
	default:
		w.number()
	}
	return true
}

func (w *writer) container(depth int) bool {
	isObject := w.rest[0] == '{'
	w.copy(1)
	begin, outer := len(w.out), len(w.members)
	for next := w.peek(); next != '}' && next != ']'; next = w.peek() {
		if len(w.out) > begin {
			w.out = append(w.out, ',')
		}
		m := member{start: len(w.out)}
		if isObject {
			w.quoted()
			m.colon = len(w.out)
			w.out = append(w.out, ':')
		}
		if !w.value(depth) {
			return false
		}
		if isObject {
			m.end = len(w.out)
			w.members = append(w.members, m)
		}
	}
	isDistinct := w.sortMembers(w.members[outer:], begin)
	w.members = w.members[:outer]
	w.copy(1)
	return isDistinct
}

// sortMembers sorts the members that fill w.out from begin on, and reports whether their names differ.
func (w *writer) sortMembers(members []member, begin int) bool {
	compare := func(a, b member) int { return compareNames(w.out[a.start+1:a.colon-1], w.out[b.start+1:b.colon-1]) }
	wasSorted := slices.IsSortedFunc(members, compare)
	if !wasSorted {
		slices.SortFunc(members, compare)
	}
	for i := 1; i < len(members); i++ {
		if compare(members[i-1], members[i]) == 0 {
			return false
		}
	}
	if !wasSorted {
		w.sorted = slices.Grow(w.sorted[:0], len(w.out)-begin+1)
		for _, m := range members {
			w.sorted = append(append(w.sorted, w.out[m.start:m.end]...), ',')
		}
		copy(w.out[begin:], w.sorted) // without the last comma
	}
	return true
}

// number spells a number as RFC 8785 does in section 3.2.2.3.
func (w *writer) number() {
	rest := bytes.TrimLeft(w.rest, "+-.0123456789eE")
	f, err := strconv.ParseFloat(string(w.rest[:len(w.rest)-len(rest)]), 64)
	w.rest = rest
	switch size := math.Abs(f); {
	case err != nil: // out of range
		w.out = append(w.out, "null"...)
	case size == 0:
		w.out = append(w.out, '0')
	case size >= 1e-6 && size < 1e21:
		w.out = strconv.AppendFloat(w.out, f, 'f', -1, 64)
	default: // Go pads an exponent to two digits
		w.out = append(w.out, bytes.Replace(strconv.AppendFloat(nil, f, 'e', -1, 64), []byte("e-0"), []byte("e-"), 1)...)
	}
}
