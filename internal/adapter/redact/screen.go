package redact

import (
	"slices"
	"sort"
	"strings"
	"unicode/utf8"
)

// screen is a text as a person sees it on a terminal: without escape sequences,
// control characters and characters of no width.
//
// Only a backspace removes visible text. A carriage return or a move of the cursor
// starts a new line, because what is overwritten was sent all the same. To join
// the old text with the new would also let a command put a secret's name in front
// of any of its words.
type screen struct {
	raw     string
	text    []byte
	sources []extent // where in raw each byte of text comes from
	escapes []extent // what in raw is no visible text, in order
	erases  bool     // whether raw has a backspace
}

// extent is a range of bytes.
type extent struct{ start, end int }

// see returns the screen of s. A backspace erases a character if erase is set, and
// is dropped otherwise.
func see(s string, erase bool) *screen {
	v := &screen{raw: s, text: make([]byte, 0, len(s)), sources: make([]extent, 0, len(s))}
	erased := -1 // where the text starts that the next character overwrites
	for i := 0; i < len(s); {
		size, shown := escapeAt(s, i)
		if size == 0 {
			_, size = utf8.DecodeRuneInString(s[i:])
			shown = s[i : i+size]
		} else {
			v.escapes = append(v.escapes, extent{i, i + size})
		}
		source := extent{i, i + size}
		i += size
		switch shown {
		case "":
		case "\b":
			v.erases = true
			if last, size := utf8.DecodeLastRune(v.text); erase && size > 0 && last != '\n' {
				kept := len(v.text) - size
				erased = v.sources[kept].start
				v.text, v.sources = v.text[:kept], v.sources[:kept]
			}
		default:
			if erased >= 0 {
				source.start, erased = erased, -1
			}
			v.text = append(v.text, shown...)
			for range len(shown) {
				v.sources = append(v.sources, source)
			}
		}
	}
	return v
}

// hasEscapes reports whether a person sees anything else than s.
func hasEscapes(s string) bool {
	for i := 0; i < len(s); i++ {
		c := s[i]
		isPlain := ' ' <= c && c <= '~' && c != '\\' && c != '^'
		if isPlain || !utf8.RuneStart(c) {
			continue
		}
		if size, _ := escapeAt(s, i); size > 0 {
			return true
		}
	}
	return false
}

// visible returns a name as a person sees it.
func visible(name string) string {
	name = name[runeStart(name, len(name)-maxNameBytes*escapeFactor):]
	if !hasEscapes(name) {
		return name
	}
	return string(see(name, true).text)
}

// offset returns the place in the visible text that belongs to a place in the raw text.
func (v *screen) offset(raw int) int {
	return sort.Search(len(v.sources), func(i int) bool { return v.sources[i].start >= raw })
}

// inRaw moves matches from the visible text to the raw text. What ends past the
// visible text reaches to the end of the raw text.
func (v *screen) inRaw(found []match) []match {
	found = slices.DeleteFunc(found, func(m match) bool { return m.start >= min(m.end, len(v.sources)) })
	for i, m := range found {
		found[i].start, found[i].end = v.sources[m.start].start, len(v.raw)
		if m.end <= len(v.sources) {
			found[i].end = v.sources[m.end-1].end
		}
	}
	return found
}

// withoutEdges shortens matches in the raw text by the escapes at their edges,
// which are no part of a value.
func (v *screen) withoutEdges(found []match) []match {
	kept := found[:0]
	for _, m := range found {
		for m.start < m.end && v.codeAt(m.start).end > 0 {
			m.start = v.codeAt(m.start).end
		}
		for m.start < m.end && v.codeAt(m.end-1).end > 0 {
			m.end = v.codeAt(m.end - 1).start
		}
		if m.start < m.end {
			kept = append(kept, m)
		}
	}
	return kept
}

// codeAt returns the escape that includes the raw byte i, or else the zero extent.
// A link or a title does not count, because its text may be a secret.
func (v *screen) codeAt(i int) extent {
	n := v.firstEscape(i)
	if n == len(v.escapes) || v.escapes[n].start > i {
		return extent{}
	}
	e := v.escapes[n]
	r, size := characterAt(v.raw, e.start)
	if r == escape && e.start+size < e.end && opensString(v.raw[e.start+size]) {
		return extent{}
	}
	return e
}

// firstEscape returns the index of the first escape that ends after the raw byte i.
func (v *screen) firstEscape(i int) int {
	return sort.Search(len(v.escapes), func(n int) bool { return v.escapes[n].end > i })
}

// colourEnd is what follows the last ";" of a colour code. No program's name starts so.
var colourEnd = lazy(`^\d+m`)

// disguised reports whether any of the matches in s is one that [screen.disguises].
func disguised(s string, matches []match) bool {
	if len(matches) == 0 {
		return false
	}
	s = s[:min(len(s), matches[len(matches)-1].end+lookaheadBytes)]
	return hasEscapes(s) && slices.ContainsFunc(matches, see(s, false).disguises)
}

// disguises reports whether replacing a match may hide what a shell does, to which
// an escape is ordinary text. The match may include an escape, or continue a word
// that starts inside one: ESC [;mkfs shows "kfs" and runs mkfs.
func (v *screen) disguises(m match) bool {
	n := v.firstEscape(m.start)
	if n < len(v.escapes) && v.escapes[n].start < m.end {
		return true
	}
	start := m.start
	for ; n > 0 && v.escapes[n-1].end == start; n-- {
		start = v.escapes[n-1].start
	}
	operator := strings.LastIndexAny(v.raw[start:m.start], ";|&(`<> \t")
	if operator < 0 {
		return false
	}
	word := v.raw[start+operator+1 : min(m.end, len(v.raw))]
	return !colourEnd().MatchString(word) || strings.Contains(word, "/")
}
