package store

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// refillChunkCount is the most entries in one chunk of a refillStack, which then takes 56 KiB.
const refillChunkCount = 1024

// refillStack holds the entries that a refill has read. There can be millions, so it has chunks:
// a single slice would need its memory twice in order to grow, just when the heap is fullest.
type refillStack struct{ chunks [][]refilled }

type refilled struct {
	fleet *hub.Fleet
	entry *stream.Entry
	key   session.Key
	at    summary.Place
	rank  int // of its session in the fleet; 0 is the most recently written
}

func (s *refillStack) push(e refilled) {
	last := len(s.chunks) - 1
	if last < 0 || len(s.chunks[last]) == cap(s.chunks[last]) {
		s.chunks = append(s.chunks, make([]refilled, 0, refillChunkCount))
		last++
	}
	s.chunks[last] = append(s.chunks[last], e)
}

// all yields the entries in the order in which they were pushed.
func (s *refillStack) all(yield func(refilled) bool) {
	for _, chunk := range s.chunks {
		for _, e := range chunk {
			if !yield(e) {
				return
			}
		}
	}
}

// deleteFunc removes entries. It calls isCut once for each, in the order of all.
func (s *refillStack) deleteFunc(isCut func(refilled) bool) {
	for i, chunk := range s.chunks {
		if kept := slices.DeleteFunc(chunk, isCut); len(kept) < len(chunk) {
			s.chunks[i] = slices.Clone(kept)
		}
	}
}

// drain yields the entries in reverse order, and lets go of each.
func (s *refillStack) drain(yield func(refilled) bool) {
	for i, chunk := range slices.Backward(s.chunks) {
		s.chunks[i] = nil
		for j, e := range slices.Backward(chunk) {
			chunk[j] = refilled{}
			if !yield(e) {
				return
			}
		}
	}
}
