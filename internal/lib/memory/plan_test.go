package memory

import (
	"cmp"
	"testing"
)

// Covers R4496.
func TestAHigherLimitNeverRefillsLess(t *testing.T) {
	for _, soft := range []int64{0, 1700 * mebibyte, 3 << 30, 64 << 30} {
		var previous int64
		for limit := int64(128 * mebibyte); limit <= 16<<30; limit += 16 * mebibyte {
			p := NewPlan(limit, soft)
			got := cmp.Or(p.Refill, p.Buffers)
			if got < previous || (limit <= 2<<30 && got != p.Buffers) || (limit >= 4<<30 && got != p.Room/2) {
				t.Fatalf("%+v, after a refill of %d under a lower limit", p, previous)
			}
			previous = got
		}
	}
}
