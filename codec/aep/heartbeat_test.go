package aep

import (
	"testing"
)

func FuzzParseHeartbeat(f *testing.F) {
	for _, text := range []string{"", "5000", "-1", "1e300", "NaN", "Inf", `"5"`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := ParseHeartbeat(text); got != 0 && (got < MinHeartbeat || got > MaxHeartbeat) {
			t.Errorf("%q gives %v", text, got)
		}
	})
}
