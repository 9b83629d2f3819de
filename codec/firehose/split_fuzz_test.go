package firehose

import (
	"errors"
	"testing"

	"github.com/sluice-relay/sluice/codec/dagcbor"
)

// A frame ends at the same place whatever follows it, and a part of it is never a frame.
func FuzzFrameLength(f *testing.F) {
	identity := Identity{DID: "did:web:a.example", Time: "2026-01-01T00:00:00Z"}
	frame, err := identity.Append(nil, 1)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(frame)
	f.Add(append(frame, frame...))
	f.Add([]byte("\xa0\xa0\xff"))
	f.Add([]byte("\xa0\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var scan dagcbor.Scanner
		n, err := FrameLength(&scan, b)
		if new(Scanner).ScanPublished(b, new(Frame)) == nil && (err != nil || n != len(b)) {
			t.Fatalf("a valid frame of %d bytes has length %d, %v", len(b), n, err)
		}
		if err != nil {
			return
		}
		if again, err := FrameLength(&scan, b[:n]); again != n || err != nil {
			t.Fatalf("length %d, but %d and %v without what follows", n, again, err)
		}
		if _, err := FrameLength(&scan, b[:n-1]); !errors.Is(err, dagcbor.ErrTruncated) {
			t.Fatalf("without its last byte: %v", err)
		}
	})
}
