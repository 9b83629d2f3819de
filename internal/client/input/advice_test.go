package input

import (
	"strings"
	"testing"
)

func TestExplainSyntax(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":1, }`:       "before the closing bracket",
		"{}\r{}":          "use LF or CRLF",
		`{"a":NaN}`:       "no NaN or Infinity",
		`{"a":-Infinity}`: "no NaN or Infinity",
		"// note":         "Markdown fences",
		`{'a':1}`:         "double quotes",
		`{"a":"NaN,}"`:    "refused",
		`{"a":"\u12`:      "refused",
		`{"a":"\`:         "refused",
		`{"aep":"0.1"}`:   "refused",
	} {
		if got := (Record{Text: []byte(text)}).Explain(AEP, "refused"); !strings.HasSuffix(got, want) {
			t.Errorf("%q: got %q, want it to end in %q", text, got, want)
		}
	}
}
