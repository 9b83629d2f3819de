package history

import (
	"math/bits"
	"sort"
)

// This file measures the log in bytes of text, by the index's table of times.

// blockRange is the numbers that belong in one block: from <= number < next.
type blockRange struct {
	from, next uint64
	textBytes  int // an estimate
}

// cost is that of reading the whole range directly, in bytes.
func (r blockRange) cost() int { return r.textBytes + readCostBytes }

// spanRangeLocked returns the numbers of a span, or with -1 those before the first.
func (x *index) spanRangeLocked(i int, applied uint64) blockRange {
	r := blockRange{from: 1, next: applied + 1}
	if i >= 0 {
		r.from, r.textBytes = x.spans[i].first, x.spans[i].bytes
	}
	if i+1 < len(x.spans) {
		r.next = min(r.next, x.spans[i+1].first)
	}
	return r
}

func (x *index) findSpanLocked(number uint64) int {
	return sort.Search(len(x.spans), func(i int) bool { return x.spans[i].first > number }) - 1
}

// rangeOf returns the range of a number, with 1 <= number <= applied. It is the number's span,
// or a part of that with about maxBytes. So all readers agree on it, wherever they began.
func (x *index) rangeOf(number, applied uint64, maxBytes int) blockRange {
	x.mu.RLock()
	defer x.mu.RUnlock()
	r := x.spanRangeLocked(x.findSpanLocked(number), applied)
	if r.textBytes <= maxBytes {
		return r
	}
	// The width is a power of two, so that it seldom changes while the last span grows.
	density := float64(r.textBytes) / float64(r.next-r.from)
	width := uint64(1) << bits.Len64(uint64(float64(maxBytes)/density)/2)
	r.from += (number - r.from) / width * width
	r.next = min(r.next, r.from+width)
	r.textBytes = int(density * float64(r.next-r.from))
	return r
}

// after returns the number that lies about so many bytes after another, or applied+1.
func (x *index) after(number, applied uint64, bytes int) uint64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	left := float64(bytes)
	for i := x.findSpanLocked(number); number <= applied; i++ {
		r := x.spanRangeLocked(i, applied)
		density := float64(r.textBytes) / float64(r.next-r.from)
		rest := density * float64(r.next-number)
		if rest > left {
			return number + 1 + uint64(left/density)
		}
		number, left = r.next, left-rest
	}
	return applied + 1
}
