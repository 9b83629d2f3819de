package config

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// warningsOf returns the warnings about one variable, even if others are missing.
func warningsOf(name, value string) []string {
	c := Config{Modules: Modules()}
	s := &settings.Set{Lookup: env(name + "=" + value)}
	c.declare(s)
	for _, m := range c.Modules {
		m.Declare(s)
	}
	return s.Warnings
}

// A new secret or path is found by its missing flag or by its help.
// Covers R11.
func TestWarnsOfQuotesAndUnexpandedVariables(t *testing.T) {
	const quotes, variable, home = "is wrapped in quotes", "unexpanded variable", "starts with ~"
	secrets := map[string]string{
		`"hidden"`: quotes, `'hidden'`: quotes, `""`: quotes, `''`: quotes, "\"${hidden}\"\r": quotes,
		"$hidden": variable, "${hidden}": variable, "${hidden:-x}": variable, "$(cat hidden)": variable,
		"secret": "", "T": "", "change-relay-password": "", "YWJj+/==": "", `"`: "", `"a'`: "", `a"b"`: "",
		"$": "", "$2b$10$abc": "", "$abc!": "", "${a}b": "", "a$B": "", "~abc": "",
	}
	paths := map[string]string{
		`"/hidden"`: quotes, `'hidden'`: quotes, `""`: quotes,
		"$hidden": variable, "$HOME/hidden": variable, "${HOME}/hidden": variable, "$(pwd)/hidden": variable,
		"~": home, "~/hidden": home, "~hidden/data": home,
		"data": "", "/etc/sluice/tokens": "", "./~": "", "/a/$b": "", "tokens~": "", "$1": "", `"a"/b`: "",
	}
	namesPath := regexp.MustCompile(`^(\w+ )*(file|data directory)\b[ ,]`)
	found := 0
	for _, v := range Variables() {
		var cases map[string]string
		switch {
		case v.Flag == "" && !strings.HasPrefix(v.Env, "GO"):
			cases = secrets
		case namesPath.MatchString(v.Usage):
			cases = paths
		default:
			continue
		}
		found++
		for value, want := range cases {
			got := warningsOf(v.Env, value)
			warned := len(got) == 1 && strings.HasPrefix(got[0], v.Env+" ") && strings.Contains(got[0], want)
			if want == "" && len(got) > 0 || want != "" && !warned || strings.Contains(fmt.Sprint(got), "hidden") {
				t.Errorf("%s=%s: warnings %q, want %q", v.Env, value, got, want)
			}
		}
	}
	if found < 18 {
		t.Errorf("found only %d secrets and paths", found)
	}
}
