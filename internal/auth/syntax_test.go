package auth

import (
	"fmt"
	"strings"
	"testing"
)

func wantSyntaxError(t *testing.T, text, want string) {
	t.Helper()
	_, err := ParseAccess("f", []byte(text))
	if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
		t.Errorf("%q: %v, want %q", text, err, want)
	}
}

// Covers R3904.
func TestSyntaxErrorsNameTheirCause(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		wantSyntaxError(t, text, want)
	}
	f("```toml\n"+wallGrant+"```\n", "line 1: not valid TOML: remove the Markdown fences")
	f(wallGrant+"  ~~~\r\n", "line 5: not valid TOML: remove the Markdown fences")
	for _, text := range []string{wallGrant, "# Grants\n" + wallGrant, "\n" + wallGrant, "max_fleets = 2\n"} {
		f(strings.ReplaceAll(text, "\n", "\r"), "line 1: not valid TOML: the lines end in CR")
	}
	f(wallGrant+"fleet = “s3cret”", "line 5: not valid TOML: strings need straight quotes")
	f(wallGrant+"fleet\xa0= 'a'", "line 5: not valid TOML: the line is not UTF-8")
	f(wallGrant+"\u200bfleet = 'a'", "line 5: not valid TOML: remove the invisible character U+200B")

	// These have another cause, although they hold the same characters.
	const other = "line 2: not valid TOML: check for a missing quote"
	f("# ```\u00a0\r\nname = s3cret\r\n", other)
	f("\nname = s3cret # a\u00a0b", other)
	f("\nmay = ['a\u00a0“b”' 'c']", other)
}

// Covers R3904.
func TestNoBreakSpaceIsNamedWhereverItStands(t *testing.T) {
	const text = " [[ grant ]] \n name = 'wall' # note\n may = [ 'observe' , 'control' ] \n token = \"s3cret\" \n" +
		"expires = 2030-01-31T12:00:00Z \nmax_connections = 1 \nevents_per_second = 0.5 \nfilter = { agent = 'a' , type = 'b' }\n \n" +
		"[ fleet . blue ]\nowners = true \n"
	mustParseAccess(t, text)
	for i, c := range text {
		if c == ' ' && text[max(i-1, 0)] != '#' {
			want := fmt.Sprintf("line %d: not valid TOML: replace the no-break space (U+00A0)", 1+strings.Count(text[:i], "\n"))
			wantSyntaxError(t, text[:i]+"\u00a0"+text[i+1:], want)
		}
	}
}
