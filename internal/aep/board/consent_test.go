package board_test

import "testing"

// Covers R1750, R2501, R2502, R2505, R2506 and R2507.
func TestBoardDecidesWhatAnAnswerMeans(t *testing.T) {
	var result string
	runOnAssets(t, "consent.mjs", &result)
	if result != "passed" {
		t.Fatal(result)
	}
}
