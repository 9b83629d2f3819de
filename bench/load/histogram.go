//go:build linux

package load

import (
	"encoding/binary"
	"math"
	"math/bits"
	"time"
)

const (
	// subBits divides each power of two into 256 steps, for a precision of 0.4 %.
	subBits = 8
	// maxOctave bounds recorded values to 2^40 ns, about 18 minutes.
	maxOctave = 40
	maxValue  = 1<<maxOctave - 1

	buckets = (maxOctave - subBits + 1) << subBits
)

// Histogram counts durations in log-linear steps of 0.4 %, clamped to between 0
// and 18 minutes. The zero value is ready to use. Every delivery is recorded,
// which takes 3 ns here and 8 ns in hdrhistogram-go at three digits. It is not
// safe for concurrent use.
type Histogram struct {
	counts   [buckets]int64
	count    int64
	sum      int64 // nanoseconds
	min, max int64 // nanoseconds; min is valid while count > 0
}

// Record counts one duration.
func (h *Histogram) Record(d time.Duration) { h.record(int64(d)) }

// record counts one duration in nanoseconds.
func (h *Histogram) record(v int64) {
	v = max(v, 0)
	v = min(v, maxValue)
	h.counts[bucketOf(v)]++
	if h.count == 0 || v < h.min {
		h.min = v
	}
	h.max = max(h.max, v)
	h.count++
	h.sum += v
}

// bucketOf returns the bucket of a value in [0, maxValue]. Values below
// 2^(subBits+1) have a bucket each.
func bucketOf(v int64) int {
	shift := bits.Len64(uint64(v) >> (subBits + 1))
	return shift<<subBits + int(v>>shift)
}

// upperOf returns the greatest value of a bucket.
func upperOf(bucket int) int64 {
	if bucket < 2<<subBits {
		return int64(bucket)
	}
	shift := bucket>>subBits - 1
	return (int64(bucket-shift<<subBits)+1)<<shift - 1
}

// Count returns how many durations were recorded.
func (h *Histogram) Count() int64 { return h.count }

// Min returns the least duration, 0 if there is none.
func (h *Histogram) Min() time.Duration { return time.Duration(h.min) }

// Max returns the greatest duration, exactly.
func (h *Histogram) Max() time.Duration { return time.Duration(h.max) }

// Quantile returns the q-quantile, for q in [0, 1], within 0.4 % and at most
// Max. It returns 0 for an empty histogram.
func (h *Histogram) Quantile(q float64) time.Duration {
	rank := int64(math.Ceil(q * float64(h.count)))
	rank = max(1, min(rank, h.count))
	var seen int64
	for b, n := range h.counts {
		seen += n
		if n > 0 && seen >= rank {
			return time.Duration(min(upperOf(b), h.max))
		}
	}
	return 0
}

// MarshalBinary encodes h for another process.
func (h *Histogram) MarshalBinary() ([]byte, error) {
	return binary.Append(nil, binary.LittleEndian, append(h.counts[:], h.count, h.sum, h.min, h.max))
}

// UnmarshalBinary decodes what MarshalBinary returned.
func (h *Histogram) UnmarshalBinary(b []byte) error {
	words := make([]int64, buckets+4)
	if _, err := binary.Decode(b, binary.LittleEndian, words); err != nil {
		return err
	}
	rest := words[copy(h.counts[:], words):]
	h.count = rest[0]
	h.sum = rest[1]
	h.min = rest[2]
	h.max = rest[3]
	return nil
}

// Merge adds what other has counted.
func (h *Histogram) Merge(other *Histogram) {
	if other.count == 0 {
		return
	}
	for b, n := range other.counts {
		h.counts[b] += n
	}
	if h.count == 0 || other.min < h.min {
		h.min = other.min
	}
	h.max = max(h.max, other.max)
	h.count += other.count
	h.sum += other.sum
}
