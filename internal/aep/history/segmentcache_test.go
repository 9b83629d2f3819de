package history

import "testing"

// Covers R3112.
func TestSeveralSegmentsStayWithinTheirBound(t *testing.T) {
	const room = 3
	c := newSegmentCache(room * 8 * segmentPairs)
	held := func() (count int) {
		for base := range uint64(10) {
			if s := (segment{base: base, paged: true}); c.fill(&s) && len(s.pairs) == segmentPairs {
				count++
			}
		}
		return count
	}
	for base := range uint64(10) {
		c.add(&segment{base: base, pairs: make([]uint64, segmentPairs)})
	}
	if held() != room || c.heldBytes() != c.maxBytes {
		t.Errorf("it has %d segments in %d bytes", held(), c.heldBytes())
	}
	c.expire(0)
	if held() != 0 || c.heldBytes() != 0 {
		t.Errorf("it keeps %d idle segments in %d bytes", held(), c.heldBytes())
	}
}
