package board_test

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

// Covers R5092.
func TestANumberIsReadExactlyOrRefused(t *testing.T) {
	t.Parallel()
	seed := strconv.Itoa(int(rand.Int32()))
	var misread string
	runOnAssets(t, "numbers.mjs", &misread, seed)
	if misread != "" {
		t.Errorf("seed %s: %q is read wrongly", seed, misread)
	}
}
