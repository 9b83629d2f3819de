package history

import (
	"math"
	"testing"
)

func FuzzParseCursor(f *testing.F) {
	longest := Cursor{Batch: math.MaxInt64 - 1, Time: math.MaxInt64 - 1, Index: math.MaxUint32, Check: 1, Log: 2, Kind: AtRecord, Whole: true}
	if text := longest.String(); ParseCursor(text) != longest || len(text) > 64 {
		f.Fatalf("%+v is %q", longest, text)
	}
	for _, seed := range []string{longest.String(), Oldest.String(), "", "now", "session:0:3"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if c := ParseCursor(text); c != (Cursor{}) && (c.Time < 0 || ParseCursor(c.String()) != c) {
			t.Errorf("%q is %+v, which is %q", text, c, c)
		}
	})
}
