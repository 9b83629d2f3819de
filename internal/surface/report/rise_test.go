package report

import (
	"slices"
	"testing"
	"time"
)

func TestRise(t *testing.T) {
	for name, c := range map[string]struct {
		value func(n int) int
		want  []int
	}{
		"jump":     {func(n int) int { return min(n/5, 1) * 500 }, []int{5}},
		"creep":    {func(n int) int { return n }, []int{100}},
		"sawtooth": {func(n int) int { return n % 2 * 500 }, []int{1, 61}},
		"plateau":  {func(n int) int { return min(n, 7) * 100 }, []int{1, 2, 4, 8}},
		"doubling": {func(n int) int { return min(n, 4) * 100 }, []int{1, 2, 4}},
	} {
		var r Rise
		var got []int
		for n := range 120 {
			if _, rose := r.Observe(time.Unix(1_800_000_000+int64(n), 0), int64(c.value(n)), 100); rose {
				got = append(got, n)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: reported at %v, want %v", name, got, c.want)
		}
	}
}
