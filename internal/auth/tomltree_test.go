package auth

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
)

// wantAsLibrary compares the values, or else the line of the error.
func wantAsLibrary(t *testing.T, text string) {
	t.Helper()
	want := map[string]any{}
	err := toml.Unmarshal([]byte(text), &want)
	got := parseTOML([]byte(text))
	if (err == nil) != (got.doc.err == nil) {
		t.Fatalf("%q: %v, but the library says %v", text, got.doc.err, err)
	}
	if err == nil && fmt.Sprintf("%#v", got.values) != fmt.Sprintf("%#v", want) { // as text, because of NaN
		t.Fatalf("%q: %#v, want %#v", text, got.values, want)
	}
	// For a key that an inline table repeats, the library names the line on which the outermost value begins.
	if at, ok := errors.AsType[*toml.DecodeError](err); ok && !strings.Contains(text, "{") {
		if line, _ := at.Position(); got.doc.line != line {
			t.Fatalf("%q: an error in line %d, want %d", text, got.doc.line, line)
		}
	}
}

func TestKeysExtendEachOtherAsInTheLibrary(t *testing.T) {
	lines := []string{
		"[a]\n", "[a.b]\n", "[a.b.c]\n", "[[a]]\n", "[[a.b]]\n", "a = 1\n", "a.b = 1\n", "a.b.c = 1\n",
		"b = 1\n", "b.c = 1\n", "b.d = 1\n", "a = {b = 1}\n", "a = [{}]\n",
	}
	var extend func(text string, left int)
	extend = func(text string, left int) {
		wantAsLibrary(t, text)
		for i := 0; left > 0 && i < len(lines); i++ {
			extend(text+lines[i], left-1)
		}
	}
	extend("", 4)
}

func FuzzDecodeTOML(f *testing.F) {
	for _, value := range []string{
		"0x1f", "1_000", "9223372036854775808", "-0.0", "nan", "1e400", "true", `"\u00e9\n"`, "'''\na'''", `"""` + "\n", "",
		"2030-01-31T12:00:00.5+02:00", "2030-01-31 12:00:00", "2030-02-31", "12:00", "[]", "[\n1,\n[2, 'a'],\n01]", "[1,\n",
		"{}", "{a.b = 1, a.c = [{d = 1}, {d = 2}]}", "{a = 1, a = 2}", "{a = {}, a.b = 1}",
	} {
		f.Add("# c\r\n[[t.'u']]\n\"\" = " + value)
	}
	f.Fuzz(wantAsLibrary)
}

func BenchmarkParseAccess(b *testing.B) {
	for name, line := range map[string]string{
		"fleets":   "[fleet.f%d]\nerased = 2020-01-31T12:00:00Z\n",
		"subjects": "fleet.f.subject.s%d.revoked_before = 2020-01-31T12:00:00Z\n",
	} {
		for _, count := range []int{3000, 30_000} {
			var text []byte
			for i := range count {
				text = fmt.Appendf(text, line, i)
			}
			b.Run(fmt.Sprint(count, name), func(b *testing.B) {
				for b.Loop() {
					if _, err := ParseAccess("f", text); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
