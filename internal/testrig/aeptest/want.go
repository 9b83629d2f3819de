package aeptest

import (
	"strings"
	"testing"
)

// WantInOrder wants got to contain the parts in order.
func WantInOrder(t testing.TB, got string, parts ...string) {
	t.Helper()
	rest, ok := got, false
	for _, part := range parts {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			t.Errorf("%q is missing in %s", part, got)
			return
		}
	}
}

// WantParts checks that text has each part, except those that begin with "!".
func WantParts(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "!"); strings.Contains(text, absent) == negated {
			t.Errorf("want %s in %.1000s", part, text)
		}
	}
}
