package termsafe

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

// Covers R1555.
func FuzzJSONWriter(f *testing.F) {
	for _, text := range []string{
		"{\"a\u202e\":\r\n\t\"é\u009b2J\x7f\u2028\U000e0041😀\\\\\u2066\"}", "\"\x9b\xe2\x80\"", "\x1b[2J",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var whole, split bytes.Buffer
		_, _ = (&JSONWriter{Out: &whole}).Write(text)
		w := JSONWriter{Out: &split}
		for i := range text {
			if n, err := w.Write(text[i : i+1]); n != 1 || err != nil {
				t.Fatal(n, err)
			}
		}
		got := whole.String()
		hidden := func(r rune) bool { return invisible(r) && r != '\n' && r != '\t' }
		if got != split.String() || !utf8.ValidString(got) || strings.ContainsFunc(got, hidden) {
			t.Errorf("%q becomes %q, or in pieces %q", text, got, &split)
		}
		var before, after any
		if json.Unmarshal(text, &before) != nil {
			return
		}
		if err := json.Unmarshal(whole.Bytes(), &after); err != nil || !reflect.DeepEqual(before, after) {
			t.Errorf("%q becomes %q: %v", text, got, err)
		}
	})
}
