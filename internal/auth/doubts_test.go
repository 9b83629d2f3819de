package auth

import (
	"regexp"
	"strings"
	"testing"
)

func wantDoubts(t *testing.T, text string, doubts []string, want string) {
	t.Helper()
	if got := strings.Join(doubts, "\n"); !regexp.MustCompile(`^(?s)` + want + `$`).MatchString(got) {
		t.Errorf("%q: got %q, want %q", text, got, want)
	}
}

// Covers R921.
func TestDoubtfulTokens(t *testing.T) {
	const good = "0123456789abcdef"
	f := func(text, want string) {
		t.Helper()
		doubts := TokenDoubts("f", []byte(text))
		wantDoubts(t, text, doubts, want)
		if got := strings.Join(doubts, ""); strings.Contains(got, "alice") || strings.Contains(got, good) {
			t.Errorf("%q shows a token", got)
		}
	}
	f("\uFEFF# alice\r\n\n"+good+"\nabc"+good+"=\nabc"+good+"==\n", "")
	f("# team\nalice\n"+good, ".*line 2 .*shorter than 16.*")
	f(good+"\nAEP_TOKEN="+good, ".*line 2 .*NAME=value.*")
	f("SLUICE_RELAY_TOKEN=\n", ".*line 1 .*NAME=value.*")
	f(strings.Repeat("alice\n", maxDoubts+3), ".*line 10 [^\n]*\n[^\n]*3 more such warnings")
}

// Covers R921.
func TestUnreachableFleet(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		access, err := ParseAccess("f", []byte("[fleet.default]\n[fleet.blue]\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		wantDoubts(t, text, access.Doubts("f"), want)
	}
	const (
		grant     = "[[grant]]\nname = 'a'\ntoken = 't'\nmay = ['observe']\n"
		issuer    = "[[issuer]]\nkeys = 'https://keys.invalid/'\nissuer = 'i'\naudience = 'a'\n"
		unreached = `[^\n]*\[fleet.blue] has no effect[^\n]*`
	)
	f(grant+"fleet = 'blu'", unreached)
	f(grant+"fleet = 'blue'", "")
	f(issuer+"fleet = 'green'", unreached)
	f(issuer+"fleet = 'blue'", "")
	f(issuer, "")
}

// Covers R922.
func TestSecretsNameTheirEncoding(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		_, tokensErr := ReadTokenFile(writeFile(t, text))
		_, accessErr := ReadAccessFile(writeFile(t, text))
		for _, err := range []error{tokensErr, accessErr} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %q", text, err, want)
			}
		}
	}
	if _, err := ReadAccessFile(writeFile(t, "\xff\xfea\x00\n\x00")); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("an access file: %v", err)
	}
	f("a\x00b\x00\n\x00", "UTF-16LE")
	f("\n\n a\uFEFFb\n", "line 3: unexpected byte order mark")
	if _, err := CleanSecret("\xff\xfea\x00"); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("CleanSecret: %v", err)
	}
}

// In Windows PowerShell, ">>" appends UTF-16. Covers R922.
func TestAnAppendedLineInAnotherEncodingIsNamed(t *testing.T) {
	wide := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	f := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	access := func(text string) error {
		_, err := ParseAccess("file", []byte(text))
		return err
	}
	tokens := func(text string) error {
		_, err := ReadTokens("file", strings.NewReader(text))
		return err
	}
	for _, end := range []string{"\n", "\r\n"} {
		table, token := "[[grant]]"+end, "a-token"+end
		f(access("# ours"+end+wide(table)), "UTF-16")
		f(access("\xff\xfe"+wide("# ours"+end)+table), "UTF-16")
		f(tokens(token+wide(token)), "UTF-16")
		f(tokens("\xff\xfe"+wide(token)+token), "UTF-16")
		f(tokens("\xff\xfe"+wide(token)+strings.Repeat(token, MaxFileTokens)), "UTF-16")
	}
	if err := access("# ours\n\x00" + wide("[[grant]]")); err == nil || strings.Contains(err.Error(), "UTF-16LE") {
		t.Errorf("big-endian: %v", err)
	}
	if err := tokens(strings.Repeat("a", MaxFileTokenBytes+1)); err == nil || strings.Contains(err.Error(), "UTF") {
		t.Errorf("a long token: %v", err)
	}
}
