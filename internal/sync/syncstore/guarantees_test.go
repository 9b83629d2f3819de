package syncstore

import (
	"slices"
	"testing"
)

// Covers S26.
func TestOwnersShareOneCounter(t *testing.T) {
	s := open(t)
	push(t, s, alice, 1, 0, ev("1", ""))
	push(t, s, bob, 1, 0, ev("1", ""))
	push(t, s, alice, 1, 0, ev("2", ""))
	if a, b := status(t, s, alice).HeadSeq, status(t, s, bob).HeadSeq; a != 3 || b != 2 {
		t.Errorf("the newest numbers are %d and %d, want 3 and 2", a, b)
	}
}

// Covers S39.
func TestCompactionBetweenPagesLosesNothing(t *testing.T) {
	newest := ev("3", "s")
	for firstPage := 1; firstPage <= 3; firstPage++ {
		s := open(t)
		push(t, s, alice, 3, 0, ev("1", "s"), newest, ev("2", "s"))
		before, cursor := pulled(t, s, alice, 0, firstPage)
		deleted := compactAllNow(t, s).DeletedEvents
		after, _ := pulled(t, s, alice, cursor, 10)
		if deleted != 2 || !slices.Contains(append(before, after...), string(newest.Envelope)) {
			t.Errorf("pulled %q, compacted %d events, then pulled %q", before, deleted, after)
		}
	}
}

// Covers S41.
func TestCompactionKeepsChunks(t *testing.T) {
	s := open(t)
	_, err := s.PutBlob(alice, "h", []byte("chunk"))
	wantErr(t, "upload", err, nil)
	push(t, s, alice, 2, 0, ev("1", "s"), ev("2", "s"))
	compactAllNow(t, s)
	_, err = s.CompactStreams(alice, []string{"s"})
	wantErr(t, "delete the stream", err, nil)
	if n := status(t, s, alice).Events; n != 0 {
		t.Fatalf("%d events are left", n)
	}
	if got, err := s.Blob(alice, "h"); err != nil || string(got) != "chunk" {
		t.Errorf("the chunk is %q, %v", got, err)
	}
}
