package install

import (
	"strings"
	"testing"
)

// Covers R4433.
func TestADiffHidesTheLoginOfAProxy(t *testing.T) {
	for line, want := range map[string]string{
		`"HTTPS_PROXY": "http://CORP\\ada:a\"#@secret@proxy:3128",`: `"HTTPS_PROXY": "http://(hidden)@proxy:3128",`,
		`"proxy":"ada:secret@proxy", "mail": "a@b"`:                 `"proxy":"(hidden)@proxy", "mail": "a@b"`,
		`all_proxy = 'socks5://ada:"secret@proxy'`:                  `all_proxy = 'socks5://(hidden)@proxy'`,
		`"HTTP_PROXY": "http://proxy", "mail": "a@b"`:               `"HTTP_PROXY": "http://proxy", "mail": "a@b"`,
	} {
		c := &Change{after: line + "\nadded\n"}
		c.before.text = line + "\n"
		if diff := c.Diff(); !strings.Contains(diff, want) {
			t.Errorf("%s:\n%s", line, diff)
		}
	}
}
