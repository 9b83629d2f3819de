package rawjson

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/internal/fastutf8"
)

// scanBothWays scans text as usual, and character by character.
func scanBothWays(t *testing.T, text []byte) {
	t.Helper()
	var ahead, singly Scanner
	ahead.Reset(text, MaxDepth, "deep")
	singly.Reset(text, MaxDepth, "deep")
	singly.validStart = len(text) // as if all of it had been found invalid
	singly.checkedEnd = len(text)
	got, want := ahead.Value(0, 0), singly.Value(0, 0)
	if got != want || ahead.Offset != singly.Offset || ahead.Reason != singly.Reason {
		t.Fatalf("%.300q: %d, %s at %d; want %d, %s at %d", text, got, ahead.Reason, ahead.Offset, want, singly.Reason, singly.Offset)
	}
	if got == len(text) && !(json.Valid(text) && utf8.Valid(text)) {
		t.Fatalf("%.300q was accepted", text)
	}
	if valid := fastutf8.Valid(text); valid != utf8.Valid(text) {
		t.Fatalf("%.300q: fastutf8.Valid is %v", text, valid)
	}
}

// Each kind of error, and of character, at each place around the ends of a vector and of a piece.
func TestUTF8AtEveryBoundary(t *testing.T) {
	for _, insert := range []string{
		"é", "日", "😀", "\x80", "\xc3", "\xe6\x97", "\xf0\x9f\x98", "\xc0\x80", "\xe0\x9f\xbf", "\xed\xa0\x80",
		"\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xff", "😀\x80\x80", "\n", "\x00", `\n`, `\q`, `\u12`, `"`, `","`,
	} {
		for _, filler := range []string{"a", "é", "日", "😀"} {
			for _, from := range []int{0, maxSkipBytes - 12} {
				fill := strings.Repeat(filler, from+400)
				for at := from; at < from+max(24, 270-from); at++ {
					for _, after := range []string{"", `"]`, strings.Repeat(filler, 200) + `"]`} {
						scanBothWays(t, []byte(`["é`+fill[:at]+insert+after))
					}
				}
			}
		}
	}
}

// What was checked of one text, or of a later part of it, vouches for nothing else.
func TestCheckedUTF8IsNotReused(t *testing.T) {
	bad := "\"\xff" + strings.Repeat("x", 200) + `"`
	good := `"` + strings.Repeat("é", 200) + `"`
	var s Scanner
	s.Reset([]byte(bad+good), MaxDepth, "deep")
	if s.Value(len(bad), 0) < 0 || s.Value(0, 0) >= 0 {
		t.Errorf("going back: %q at %d", s.Reason, s.Offset)
	}
	s.Reset([]byte(good), MaxDepth, "deep")
	s.Value(0, 0)
	s.Reset([]byte(bad), MaxDepth, "deep")
	if s.Value(0, 0) >= 0 {
		t.Error("invalid UTF-8 was accepted after Reset")
	}
}

// FuzzLongText compares the verdict, the reason and the offset with the plain
// scanner's, and the end of the first string with StringEnd's.
func FuzzLongText(f *testing.F) {
	f.Add("", "日本\\n語", uint16(50), "\",\"\xff\"]")
	f.Add("é", "😀", uint16(maxSkipBytes/4), `\q"]`)
	f.Add("é", "a", uint16(maxSkipBytes-3), "日\xe6\"]")
	f.Add("a", `\"я\\`, uint16(maxSkipBytes/5), `"]`)
	f.Fuzz(func(t *testing.T, start, unit string, count uint16, end string) {
		repeats := min(int(count), 3*maxSkipBytes/(len(unit)+1))
		text := []byte(`["` + start + strings.Repeat(unit, repeats) + end)
		scanBothWays(t, text)
		var s Scanner
		s.Reset(text, MaxDepth, "deep")
		if got, want := StringEnd(text, 1), s.Value(1, 0); want >= 0 && got != want {
			t.Fatalf("%.300q: StringEnd is %d, want %d", text, got, want)
		}
	})
}
