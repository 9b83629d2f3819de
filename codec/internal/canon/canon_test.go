package canon

import (
	"math/rand/v2"
	"slices"
	"testing"
	"unicode/utf16"
)

// unitsOf are the code units of a string, as a JavaScript engine has them.
func unitsOf(runes []rune) (units []uint16) {
	for _, r := range runes {
		if r >= beyondBasic {
			units = utf16.AppendRune(units, r)
		} else {
			units = append(units, uint16(r)) // lone halves too
		}
	}
	return units
}

// TestNameOrder compares the order of spelled names with that of their code
// units. Covers D10.
func TestNameOrder(t *testing.T) {
	alphabet := []rune{0, '\b', '\n', '"', '/', '\\', 'a', 'b', 0x7f, 0xe9, 0x2028, 0xD7FF, 0xD800, 0xD83D, 0xDBFF, 0xDC00, 0xDE00, 0xDFFF, 0xE000, 0xFFFF, 0x10000, 0x1F600, 0x10FFFF}
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 3))
	random := func() (spelled []byte, units []uint16) {
		var runes []rune
		for range r.IntN(4) {
			next := alphabet[r.IntN(len(alphabet))]
			if n := len(runes); n > 0 && isHighHalf(runes[n-1]) && isLowHalf(next) {
				continue // together they would be one character
			}
			runes = append(runes, next)
			spelled = appendUnit(spelled, next)
		}
		return spelled, unitsOf(runes)
	}
	sign := func(n int) int { return max(-1, min(1, n)) }
	for range 200_000 {
		a, unitsA := random()
		b, unitsB := random()
		if got, want := sign(compareNames(a, b)), slices.Compare(unitsA, unitsB); got != want {
			t.Fatalf("seed %d: %q and %q: %d, want %d", seed, a, b, got, want)
		}
	}
}

func TestShrinkDropsLargeBuffers(t *testing.T) {
	var c Writer
	if _, err := c.Canonical(nil, []byte(`{"c":"a text longer than the sixty-four bytes that are kept","b":2,"a":3}`), 1); err != nil {
		t.Fatal(err)
	}
	c.Shrink(1 << 10)
	if c.sorted == nil || c.members == nil {
		t.Error("small buffers were dropped")
	}
	c.Shrink(64)
	if c.sorted != nil || c.members != nil {
		t.Error("large buffers were kept")
	}
}
