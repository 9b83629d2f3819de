package rawjson

import (
	"strings"
	"testing"
)

// A string with many quotes ends where it does, also across the end of one call of sonic.
func TestStringEndAfterManyQuotes(t *testing.T) {
	for _, unit := range []string{`a`, `\"`, `\\`, `\\\"`, `}]é`} {
		for _, size := range []int{0, maxSkipBytes - 70, 2*maxSkipBytes - 70} {
			for pad := range 140 {
				open := `"` + strings.Repeat(`\"`, manyQuotes) + strings.Repeat("x", pad) + strings.Repeat(unit, size/len(unit))
				if got := StringEnd([]byte(open+`","b":"c"}`), 0); got != len(open)+1 {
					t.Fatalf("%d of %s after %d: end %d, want %d", size, unit, pad, got, len(open)+1)
				}
				for _, cut := range []string{open, open + `\`} {
					if got := StringEnd([]byte(cut), 0); got != len(cut) {
						t.Fatalf("%d of %s after %d, unterminated: end %d, want %d", size, unit, pad, got, len(cut))
					}
				}
			}
		}
	}
}
