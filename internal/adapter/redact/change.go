package redact

import "strings"

// arrows stand between an old value and a new one, as in a plan of Terraform or Pulumi.
var arrows = []string{"->", "=>", "-->", "==>", "→", "⇒"}

// findNewValues appends the values that replace the one which ends at i. It returns
// where the last of them ends.
func findNewValues(found []match, s string, i int, level secrecy, stops string) ([]match, int) {
	for {
		start := afterArrow(s, i)
		if start < 0 || isPlaceholder(s[start:]) {
			return found, i
		}
		m, ok := findValue(s, start, level, stops)
		if ok {
			found = append(found, m)
		}
		i = max(m.end, start)
	}
}

// afterArrow returns where a value starts if an arrow follows the value that ends at
// i, and otherwise -1.
func afterArrow(s string, i int) int {
	const maxGapBytes = 64
	near := s[:min(len(s), i+maxGapBytes)]
	i = span(near, span(near, i, oneOf(`\"'`)), oneOf(" \t"))
	for _, arrow := range arrows {
		if !strings.HasPrefix(s[i:], arrow) {
			continue
		}
		start := span(s, i+len(arrow), oneOf(" \t"))
		if start < len(s) && !isSpace(s[start]) {
			return start
		}
	}
	return -1
}

// isPlaceholder reports whether s starts with what Terraform prints in place of a value.
func isPlaceholder(s string) bool {
	return strings.HasPrefix(s, "(sensitive value)") || strings.HasPrefix(s, "(known after apply)")
}

// longValueEnd returns the end of a changed value at i that is more than a word, or i
// if there is none.
func longValueEnd(s string, i int) int {
	const heredoc = "<<-EOT\n" // how Terraform prints a text of several lines
	switch rest := s[i:]; {
	case strings.HasPrefix(rest, heredoc):
		if end := heredocEnd().FindStringIndex(rest); end != nil {
			return i + end[1]
		}
		return len(s)
	case strings.HasPrefix(rest, "[-"):
		// git diff --word-diff marks only the words that differ, so the value's end is unknown.
		line, _, _ := strings.Cut(rest[:min(len(rest), lookaheadBytes)], "\n")
		if strings.Contains(line, "-]{+") {
			return span(s, i, func(c byte) bool { return c != '\n' })
		}
	}
	return i
}

var (
	heredocEnd = lazy(`\n *EOT\b`)
	// addedValue is the line of a diff that replaces the "value" of a named value.
	addedValue = lazy(`^,?\r?\n[+>][ \t]*"?value"?[ \t]*[=:][ \t]*`)
	// changedInWords is a change as Puppet and many audit logs report it.
	changedInWords = lazy(`([\w.-]+)["':]* (?:changed|updated) (?:from )?(` + quoted + `) to (` + quoted + `)`)
)

// findNewNamedValues is findNewValues for a value whose name is in another member.
func findNewNamedValues(found []match, s string, i int) []match {
	start := i + len(addedValue().FindString(s[i:]))
	if start > i && start < len(s) {
		if m, ok := findValue(s, start, always, ","); ok {
			found = append(found, m)
		}
	}
	found, _ = findNewValues(found, s, i, always, ",")
	return found
}

// findChangesInWords appends both values of "password changed from 'a' to 'b'".
func findChangesInWords(found []match, s string) []match {
	if !strings.Contains(s, " changed ") && !strings.Contains(s, " updated ") {
		return found
	}
	for _, m := range changedInWords().FindAllStringSubmatchIndex(s, -1) {
		if secrecyOf(s[m[2]:m[3]]) == always {
			found = append(found, match{m[4], m[5], secret}, match{m[6], m[7], secret})
		}
	}
	return found
}
