package redact

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxTextBytes is how much of a string is kept below level full.
	maxTextBytes = 8 << 10
	// lookaheadBytes is how far patterns search past a cut. It exceeds the
	// longest email address and the shortest match of every rule.
	lookaheadBytes = 512
	// escapeFactor is how many bytes a visible one may take, if each has a colour
	// of its own.
	escapeFactor = 32

	truncated = "[TRUNCATED]"
)

// Options configures a Redactor. The zero value applies all built-in rules.
type Options struct {
	Home    string   // the user's home directory, replaced with "~"
	Secrets []string // values to replace wherever they occur
	KeepPII bool     // keep email addresses and phone numbers
}

// Redactor applies the redaction rules and capture levels. It is immutable.
type Redactor struct {
	secrets []string
	homes   []string // the user's home directory, plain and as in JSON
	keepPII bool
}

// kind says how much of a text its reader needs.
type kind uint8

const (
	prose   kind = iota
	command      // keeps hosts, paths and other users' homes
)

// New returns a Redactor. It ignores blank secrets.
func New(o Options) *Redactor {
	r := &Redactor{keepPII: o.KeepPII, homes: spellings(strings.ToValidUTF8(strings.TrimRight(o.Home, `/\`), "\uFFFD"))}
	for _, s := range o.Secrets {
		r.secrets = append(r.secrets, spellings(strings.TrimSpace(s))...)
	}
	return r
}

// spellings returns s, and s as a prompt with a tool's JSON input has it.
func spellings(s string) []string {
	if s == "" {
		return nil
	}
	escaped := encode(s)
	return slices.Compact([]string{s, string(escaped[1 : len(escaped)-1])})
}

// Text returns s without secrets, home paths and personal data. Whatever
// follows the first 8 KiB of s is replaced with "[TRUNCATED]".
func (r *Redactor) Text(s string) string { return r.text(s, maxTextBytes, prose) }

// WithoutSecrets returns all of a command, however long, with its personal data.
// The user's home directory still becomes "~".
func (r *Redactor) WithoutSecrets(s string) string {
	personal := *r
	personal.keepPII = true
	return personal.text(s, len(s), command)
}

// code is Text for a member of level metadata. It ignores configured secrets
// short enough to occur by chance in a timestamp or a word of the protocol.
func (r *Redactor) code(s string) string {
	const minBytes = 13
	long := *r
	long.secrets = slices.DeleteFunc(slices.Clone(r.secrets), func(v string) bool { return len(v) < minBytes })
	return long.Text(s)
}

// text redacts the first limit bytes of s. A nil Redactor only cuts.
func (r *Redactor) text(s string, limit int, k kind) string {
	matches, end := r.search(s, limit, k)
	return replace(s, matches, end)
}

// search returns where s is cut, and the ordered matches that start before.
func (r *Redactor) search(s string, limit int, k kind) (matches []match, end int) {
	end = runeStart(s, limit)
	if r == nil {
		return nil, end
	}
	return slices.DeleteFunc(merge(r.findRawAndSeen(s, end, k)), func(m match) bool { return m.start >= end }), end
}

// findRawAndSeen is find for both s and what a person sees of it (REDACT-8).
func (r *Redactor) findRawAndSeen(s string, end int, k kind) []match {
	found := r.find(s, end, k)
	reach := lookaheadBytes
	for _, value := range r.secrets {
		reach = max(reach, len(value))
	}
	if !hasEscapes(s[:min(len(s), end+reach)]) {
		return found
	}
	window := s[:min(len(s), end+reach*escapeFactor)]
	findSeen := func(v *screen) []match {
		text := string(v.text)
		if len(window) < len(s) {
			text += closers
		}
		return v.inRaw(r.find(text, v.offset(end), k))
	}
	v := see(window, false)
	found = append(v.withoutEdges(found), findSeen(v)...)
	if v.erases {
		found = append(found, findSeen(see(window, true))...)
	}
	return found
}

// runeStart returns the last place in s, up to i, at which no character is split.
func runeStart(s string, i int) int {
	i = min(max(i, 0), len(s))
	for i > 0 && i < len(s) && !utf8.RuneStart(s[i]) {
		i--
	}
	return i
}

func replace(s string, matches []match, end int) string {
	var out strings.Builder
	done := 0
	for _, m := range matches {
		out.WriteString(s[done:m.start])
		out.WriteString(replacements[m.class])
		done = min(m.end, end)
	}
	out.WriteString(s[done:end])
	if end < len(s) {
		out.WriteString(truncated)
	}
	return out.String()
}

// match is a range of bytes to replace.
type match struct {
	start, end int
	class      class
}

// find returns at least the matches in s that start before end.
func (r *Redactor) find(s string, end int, k kind) []match {
	var found []match
	for _, value := range r.secrets {
		prefix := s[:min(len(s), end+len(value))]
		for from := 0; ; from++ {
			i := strings.Index(prefix[from:], value)
			if i < 0 {
				break
			}
			from += i
			found = append(found, match{from, from + len(value), secret})
		}
	}
	if len(s) > end+lookaheadBytes {
		s = s[:end+lookaheadBytes] + closers
	}
	lower := strings.ToLower(s)
	for _, rule := range formRules {
		found = rule.find(found, s, lower)
	}
	placed := findArguments(findAssignments(nil, s), s)
	for _, rule := range placeRules {
		placed = rule.find(placed, s, lower)
	}
	placed = findWindowsSecrets(placed, s, lower)
	found = append(found, withoutVariables(findNamedValues(placed, s, lower), s)...)
	found = findManifestData(found, s, lower)
	found = findChangesInWords(found, s)
	return r.findPersonal(found, s, lower, k)
}

// merge sorts matches and joins those that overlap.
func merge(found []match) []match {
	slices.SortFunc(found, func(a, b match) int { return cmp.Compare(a.start, b.start) })
	merged := found[:0]
	for _, m := range found {
		if n := len(merged); n > 0 && m.start < merged[n-1].end {
			last := &merged[n-1]
			last.end, last.class = max(last.end, m.end), min(last.class, m.class)
		} else {
			merged = append(merged, m)
		}
	}
	return merged
}
