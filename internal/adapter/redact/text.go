package redact

import (
	"cmp"
	"regexp"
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
	rules   []rule
	secrets []string
	home    string
}

// New returns a Redactor. It ignores blank secrets.
func New(o Options) *Redactor {
	r := &Redactor{rules: append(slices.Clone(secretRules), homeRule)}
	if dir := strings.ToValidUTF8(strings.TrimRight(o.Home, `/\`), "\uFFFD"); dir != "" {
		r.home = dir
		r.rules = append(r.rules, newRule(home, strings.ToLower(dir), `(`+regexp.QuoteMeta(dir)+`)(?:$|[^\w-])`))
	}
	if !o.KeepPII {
		r.rules = append(r.rules, piiRules...)
	}
	for _, s := range o.Secrets {
		if s = strings.TrimSpace(s); s != "" {
			escaped := encode(s) // prompts may embed a tool's JSON input
			r.secrets = append(r.secrets, s, string(escaped[1:len(escaped)-1]))
		}
	}
	r.secrets = slices.Compact(r.secrets)
	return r
}

// Text returns s without secrets, home paths and personal data. Whatever
// follows the first 8 KiB of s is replaced with "[TRUNCATED]".
func (r *Redactor) Text(s string) string { return r.text(s, maxTextBytes) }

// code is Text for a member of level metadata. It ignores configured secrets
// short enough to occur by chance in a timestamp or a word of the protocol.
func (r *Redactor) code(s string) string {
	const minBytes = 13
	long := slices.DeleteFunc(slices.Clone(r.secrets), func(v string) bool { return len(v) < minBytes })
	return (&Redactor{rules: r.rules, secrets: long}).Text(s)
}

// text redacts the first limit bytes of s.
func (r *Redactor) text(s string, limit int) string {
	end := min(max(limit, 0), len(s))
	for end > 0 && end < len(s) && !utf8.RuneStart(s[end]) {
		end--
	}
	var out strings.Builder
	done := 0
	for _, m := range merge(r.find(s, end)) {
		if m.start >= end {
			break
		}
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
func (r *Redactor) find(s string, end int) []match {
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
	for _, rule := range r.rules {
		if !rule.mayMatch(lower) {
			continue
		}
		for _, m := range rule.pattern.FindAllStringSubmatchIndex(s, -1) {
			found = append(found, match{m[2], m[3], rule.class})
		}
	}
	return found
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
