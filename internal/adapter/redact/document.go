package redact

import (
	"encoding/json"
	"slices"
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// maxDocumentBytes bounds a plan or a diff as JSON, and maxQuestionBytes the
	// payload around it. A relay keeps an open question of up to 64 KiB.
	maxDocumentBytes = 48 << 10
	maxQuestionBytes = 60 << 10

	maxTitleRunes = 80
	// lookbehindBytes is how far before the end of a reply a secret may start.
	lookbehindBytes = 64 << 10
)

// plan redacts a plan, and reports whether it is cut.
func (r *Redactor) plan(s string) (text string, cut bool) {
	matches, end := r.search(s, maxDocumentBytes, prose)
	text, cut = fitJSON(replace(s, matches, end), maxDocumentBytes)
	return text, cut || end < len(s)
}

// diff redacts a diff to about limit bytes of JSON, and reports whether any of it
// is cut or hidden. Patterns search the lines without their marks, as a file has them.
func (r *Redactor) diff(s string, limit int) (text string, incomplete bool) {
	var bare strings.Builder
	var marks []int // where bare lacks one
	for line := range strings.Lines(s) {
		if bare.Len() > limit+maxTextBytes { // no configured secret reaches further
			break
		}
		if strings.ContainsAny(line[:1], "+- ") {
			marks = append(marks, bare.Len())
			line = line[1:]
		}
		bare.WriteString(line)
	}
	end := runeStart(s, limit)
	matches, _ := r.search(bare.String(), limit, command)
	for i, m := range matches {
		matches[i].start += sort.SearchInts(marks, m.start+1)
		matches[i].end += sort.SearchInts(marks, m.end)
	}
	matches = slices.DeleteFunc(matches, func(m match) bool { return m.start >= end })
	hidden := slices.ContainsFunc(matches, func(m match) bool { return m.class != home }) || disguised(s, matches)
	text, cut := fitJSON(replace(s, matches, end), limit)
	return text, hidden || cut || end < len(s)
}

// fitJSON cuts redacted text so that it takes at most limit bytes in a JSON string.
func fitJSON(s string, limit int) (text string, cut bool) {
	const quotes = len(`""`)
	if jsonBytes(s)-quotes <= limit {
		return s, false
	}
	tooLong := sort.Search(len(s), func(n int) bool { return jsonBytes(s[:runeStart(s, n)])-quotes > limit-len(truncated) })
	return s[:runeStart(s, tooLong-1)] + truncated, true
}

// reply redacts an agent's message. A long one loses its middle, because it
// often closes with a question.
func (r *Redactor) reply(s string, limit int) string {
	if len(s) <= limit {
		return r.text(s, limit, prose)
	}
	headBytes := limit / 4
	tailBytes := limit - headBytes - len(truncated)
	window := s[runeStart(s, len(s)-tailBytes-lookbehindBytes):]
	start := runeStart(window, len(window)-tailBytes+utf8.UTFMax)
	found, _ := r.search(window, len(window), prose)
	var matches []match
	for _, m := range found {
		if m.end > start {
			matches = append(matches, match{max(m.start-start, 0), m.end - start, m.class})
		}
	}
	return r.text(s, headBytes, prose) + replace(window[start:], matches, len(window)-start)
}

// title redacts a session's title, and then makes one short line of it.
func (r *Redactor) title(s string) string {
	words := strings.FieldsFunc(r.text(s, maxTextBytes, prose), func(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) })
	line := []rune(strings.Join(words, " "))
	if len(line) <= maxTitleRunes {
		return string(line)
	}
	short := string(line[:maxTitleRunes-1])
	if i := strings.LastIndexByte(short, ' '); i > len(short)/2 {
		short = short[:i]
	}
	return short + "…"
}

// jsonBytes returns the size of v in an event, where "<", ">" and "&" are escaped too.
func jsonBytes(v any) int {
	text, _ := json.Marshal(v) // payloads have a JSON form
	return len(text)
}
