package sqldb

import (
	"context"
	"testing"
)

// Covers R4490 and R4491.
func TestReadAheadOnlyWhenItPays(t *testing.T) {
	const mib, never = 1 << 20, -1
	for _, c := range []struct {
		name              string
		sizeMiB, needsMiB int64
		announced         bool
		fetchedPercent    int64
		wantAtMiB         int64
		wantCold          bool
	}{
		{"warm", 1000, 1000, true, 0, never, false},
		{"nearly warm", 1000, 500, true, 2, never, true},
		{"cold", 1000, 200, true, 100, 4, false},
		{"cold and unannounced", 1000, 100, false, 100, 50, false},
		{"a small part", 1000, 90, true, 100, never, true},
		{"a small part of small rows", 1000, 90, true, 200, 2, false},
		{"much smaller rows", 1000, 40, true, 1000, 20, false},
		{"a fifth of a large file", 5000, 1000, true, 100, never, true},
		{"half of a large file", 5000, 2500, true, 100, 20, false},
	} {
		var usedMiB int64
		readAt := int64(never)
		a := &ReadAhead{size: c.sizeMiB * mib}
		a.fetched = func() int64 { return usedMiB * mib * c.fetchedPercent / 100 }
		a.read = func(context.Context) bool {
			readAt = usedMiB // a second read would move it
			return true
		}
		if c.announced {
			a.Expect(float64(c.needsMiB) / float64(c.sizeMiB))
		}
		for usedMiB < c.needsMiB {
			usedMiB++
			a.Step(t.Context(), mib)
		}
		if readAt != c.wantAtMiB || a.IsCold() != c.wantCold {
			t.Errorf("%s: read ahead at %d MiB, and cold is %t; want %d and %t", c.name, readAt, a.IsCold(), c.wantAtMiB, c.wantCold)
		}
		a.End()
		a.fetched = nil // a step would panic if it measured
		a.Step(t.Context(), mib)
		if a.IsCold() {
			t.Errorf("%s: cold after the end", c.name)
		}
	}
}
