package devicestore

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// Covers D53.
func TestGarbageQueue(t *testing.T) {
	s := fresh(t)
	owner := must(s.state())(t).owner
	one, two := addRelay(t, s, "http://one"), addRelay(t, s, "http://two")
	discard := func(owner, hash string) {
		t.Helper()
		wantErr(t, hash, s.Discard(&synccrypt.Manifest{OwnerID: owner, Chunks: []synccrypt.Chunk{{Hash: hash}}}), nil)
	}
	want := func(what string, queue int64, hashes ...string) []Garbage {
		t.Helper()
		list := must(s.Garbage(queue, 0, math.MaxInt64, 0))(t)
		if !slices.EqualFunc(list, hashes, func(g Garbage, hash string) bool { return g.Hash == hash }) {
			t.Errorf("%s: %v, want %q", what, list, hashes)
		}
		return list
	}
	discard(owner, "a")
	discard("earlier owner", "b")
	want("files of any owner", LocalFiles, "a", "b")
	sent := want("chunks of this owner", one, "a")

	discard(owner, "a")
	wantErr(t, "collected", s.Collected(one, sent), nil)
	sent = want("queued again during the request", one, "a")
	wantErr(t, "collected", s.Collected(one, sent), nil)
	want("collected", one)
	want("other relay", two, "a")

	wantErr(t, "skip ids", s.write(func(t *tx) error {
		return t.Exec("UPDATE sqlite_sequence SET seq = seq + ? WHERE name = 'garbage'", maxGarbage)
	}), nil)
	discard(owner, "c")
	want("the oldest are dropped", two, "c")

	wantErr(t, "remove", s.RemoveRelay("http://two"), nil)
	want("removed relay", two)
	wantErr(t, "re-key", s.Rekey(owner, strings.Repeat("Z", len(owner))), nil)
	want("new owner", one)
}
