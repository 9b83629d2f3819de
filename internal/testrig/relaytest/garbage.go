package relaytest

import (
	"runtime"
	"testing"
	"weak"
)

// Garbage watches allocations that must become unreachable, without keeping them alive.
type Garbage struct {
	names []string
	bytes []weak.Pointer[byte]
}

// Watch adds the allocation that p is a part of.
func (g *Garbage) Watch(name string, p []byte) {
	g.names = append(g.names, name)
	g.bytes = append(g.bytes, weak.Make(&p[0]))
}

// WantCollected collects the garbage, and fails the test if any of the allocations is left.
func (g *Garbage) WantCollected(t testing.TB, when string) {
	t.Helper()
	if len(g.bytes) == 0 {
		t.Fatal("no allocation is watched")
	}
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its items for one more cycle
	var left []string
	for i, p := range g.bytes {
		if p.Value() != nil {
			left = append(left, g.names[i])
		}
	}
	if len(left) > 0 {
		t.Errorf("%s, %d of %d are still in memory: %q", when, len(left), len(g.bytes), left)
	}
}
