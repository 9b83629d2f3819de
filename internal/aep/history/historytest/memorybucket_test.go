package historytest

import "testing"

// Covers R2622 and R2623.
func TestMemoryBucket(t *testing.T) {
	RunBucket(t, func(*testing.T) BucketStore { return NewMemoryBucket() })
}
