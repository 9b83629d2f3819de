package signed

import (
	"strings"
	"testing"
)

// Covers R613.
func TestKeyFileLoadsWholeOrNotAtAll(t *testing.T) {
	f := func(name, text string, want int) {
		t.Helper()
		if keys, err := parseKeys([]byte(text)); len(keys) != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d keys (%v), want %d", name, len(keys), err, want)
		}
	}
	_, public, _ := GenerateKey()
	one := string(public)
	f("comments", "old\n"+one+"# -----BEGIN PUBLIC KEY-----\n"+one, 2)
	f("PEM from Windows", "\ufeff"+strings.ReplaceAll(one+one, "\n", "\r\n"), 2)
	f("key set from Windows", "\ufeff"+keySet(testKey("a")), 1)
	f("cut off", one+one[:50], 0)
	f("indented", one+"  "+one, 0)
	f("joined without a line break", one+strings.TrimSpace(one)+one, 0)
}
