package settings

import (
	"regexp"
	"strings"
)

// A Compose list and "docker run --env-file" keep quotes, and few places besides
// a shell expand variables. The relay takes such a value literally, and warns.
// The warnings never show the value.

var (
	// A secret must match as a whole, because a random password may start with $.
	wholeVariable   = regexp.MustCompile(`^\$([A-Za-z_]\w*|\{.*\}|\(.*\))$`)
	leadingVariable = regexp.MustCompile(`^\$[A-Za-z_{(]`)
)

const quotesDoubt = "is wrapped in quotes, which count as part of its value; remove them"

// secretDoubt returns why a secret may not be meant literally, or "".
func secretDoubt(secret string) string {
	switch {
	case isQuoted(secret):
		return quotesDoubt
	case wholeVariable.MatchString(secret):
		return "looks like an unexpanded variable or command, and that text itself is the secret; set the real value"
	}
	return ""
}

// pathDoubt returns why a path may not be meant literally, or "".
func pathDoubt(path string) string {
	switch {
	case isQuoted(path):
		return quotesDoubt
	case leadingVariable.MatchString(path):
		return "starts with an unexpanded variable or command, which counts as part of the path; write the full path"
	case strings.HasPrefix(path, "~"):
		return "starts with ~, which the relay does not expand; write the full path"
	}
	return ""
}

func isQuoted(s string) bool {
	return len(s) >= 2 && (s[0] == '"' || s[0] == '\'') && s[len(s)-1] == s[0]
}
