package aep

import (
	"encoding/json"
	"testing"
)

// Covers R1122.
func TestRowFilterNeedsOneValueOfEachAttribute(t *testing.T) {
	row, seen := RowValues{"waiting", "claude-code", "shop", "h1", ""}, map[string]string{}
	for text, want := range map[string]bool{
		`{}`:                      true,
		`{"project":"sh\u006fp"}`: true,
		`{"state":["waiting","idle"],"host":"h1"}`: true,
		`{"state":"waiting","host":"h2"}`:          false,
		`{"person":""}`:                            true,
		`{"person":[]}`:                            false,
		`{"agent":"claude*"}`:                      false,
		`{"host":"shop"}`:                          false,
	} {
		f, err := ParseRowFilter([]byte(text))
		if err != nil || f.Match(row) != want {
			t.Errorf("%s: match %t, %v; want %t", text, f.Match(row), err, want)
		}
		if other, ok := seen[f.Canonical()]; ok {
			t.Errorf("%s and %s have the same canonical text", text, other)
		}
		seen[f.Canonical()] = text
	}
}

func FuzzParseRowFilter(f *testing.F) {
	for _, text := range []string{`{}`, ` { "state" : [ "b", "a", "b" ] , "host" : "h" } `, `{"agent":[]}`, `{"person":null}`, `[`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		filter, err := ParseRowFilter(text)
		if err != nil || text == nil {
			return
		}
		var members map[string]any
		if err := json.Unmarshal(text, &members); err != nil {
			t.Fatalf("%q is accepted: %v", text, err)
		}
		for i, name := range RowAttributes {
			if _, tested := members[name]; tested != (filter[i] != nil) {
				t.Errorf("%q allows %q for %s", text, filter[i], name)
			}
		}
	})
}
