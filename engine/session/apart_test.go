package session

import (
	"testing"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Covers R5023.
func TestSessionsApartEvictOnlyEachOther(t *testing.T) {
	b, _ := newBuffers(Config{EventsPerSession: 4, Sessions: 2})
	b.SetApart(func(name string) bool { return name < "a" })
	var seq int64
	f := func(written, want string, wantReport bool) {
		t.Helper()
		isReported := false
		for _, name := range written {
			seq++
			o := b.Put(newEntry(string(name), stream.Sequence{Seq: seq}, 10), keyOf(uint64(seq)), 0)
			isReported = isReported || o.Evicted || o.Returned
		}
		held := ""
		for _, name := range "ABCxyz" {
			if b.shard(string(name)).sessions[string(name)] != nil {
				held += string(name)
			}
		}
		if held != want || isReported != wantReport {
			t.Fatalf("after %s: %s are held, want %s; reported: %t", written, held, want, isReported)
		}
	}
	f("xAyB", "ABxy", false)
	f("AC", "ACxy", false)
	f("B", "BCxy", false) // it returns
	f("z", "BCyz", true)
	b.Delete("B")
	f("A", "ACyz", false)
	if idle := b.Idle(1); len(idle) != 4 {
		t.Fatalf("only %v are idle", idle)
	}
	b.TrimOverheadTo(b.OverheadBytes()-1, func(string) bool { return true })
	f("", "Ayz", false)
}
