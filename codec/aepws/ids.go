package aepws

import (
	"crypto/rand"
	"io"
	"time"

	"github.com/oklog/ulid/v2"
)

// IDs generates ids made of a prefix and a ULID, monotonic within a
// millisecond. It has no lock, so use one per loop; the 80 random bits keep ids
// from different loops distinct. Ids are predictable and must not be used as
// secrets.
type IDs struct {
	entropy *ulid.MonotonicEntropy
	last    ulid.ULID // a field because a local variable would escape to the heap
}

// NewIDs returns a generator that draws from crypto/rand.
func NewIDs() *IDs { return newIDs(rand.Reader) }

func newIDs(entropy io.Reader) *IDs {
	return &IDs{entropy: ulid.Monotonic(entropy, 0)}
}

// AppendEvent appends a fresh event id, evt_ and a ULID (section 5). It does
// not allocate if dst has room.
func (g *IDs) AppendEvent(dst []byte, now time.Time) []byte { return g.append(dst, "evt_", now) }

// AppendSession appends a fresh session id, sess_ and a ULID (B32).
func (g *IDs) AppendSession(dst []byte, now time.Time) []byte { return g.append(dst, "sess_", now) }

// append never fails. It clamps the time to the range of a ULID. If the
// monotonic generator overflows or its source fails, it takes new bits from
// crypto/rand, which cannot fail.
func (g *IDs) append(dst []byte, prefix string, now time.Time) []byte {
	ms := uint64(min(max(now.UnixMilli(), 0), int64(ulid.MaxTime())))
	_ = g.last.SetTime(ms) // ms was clamped above
	random := g.last[6:]
	if g.entropy.MonotonicRead(ms, random) != nil {
		rand.Read(random)
	}
	dst = append(dst, prefix...)
	start := len(dst)
	dst = append(dst, make([]byte, ulid.EncodedSize)...)
	// This fails only for a buffer of the wrong size.
	_ = g.last.MarshalTextTo(dst[start:])
	return dst
}
