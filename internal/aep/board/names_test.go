package board_test

import (
	"slices"
	"testing"
)

// Covers R2166.
func TestANumberInANameIsNoHash(t *testing.T) {
	t.Parallel()
	chosen := []string{
		"1234567890123456", "order-2027011012345678", "invoice2027011012345678", "2027011012345678b",
		"DE89370400440532013000", "parcel 00340434161094042557123456", "deadbeef",
	}
	generated := []string{
		"00f067aa0ba902b7", "run4BF92F3577B34DA6A3CE929D0E0E4736", "order-2027011012345678-00f067aa0ba902b7",
		"550e8400-e29b-41d4-a716-446655440000", "01ARZ3NDEKTSV4RRFFQ69G5FAV", "ses_d51867609ffeZB7Jn19U6oel9R",
	}
	var got []string
	runOnAssets(t, "names.mjs", &got, slices.Concat(chosen, generated)...)
	if !slices.Equal(got, chosen) {
		t.Errorf("the names are %q, want %q", got, chosen)
	}
}
