package session

import (
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// maxSpans bounds how many ranges of log positions a Search records, apart from one
	// for each session. Beyond that, a new match extends its session's last range, so
	// the reader also has to test the entries in between.
	maxSpans = 1024
	// findsWithoutIndex is how many calls of Find return nil before the index is used.
	// Building the index costs about as much as this many readers scanning all
	// sessions, so a single reader is faster without it.
	findsWithoutIndex = 8
)

// Search finds the held entries that a filter may match. It belongs to one reader and
// needs no cleanup.
type Search struct {
	buffers    *Buffers
	candidates [][]uint64
	keyCount   int               // in candidates
	left       span              // still to search
	found      map[string][]span // by session, ascending
	spanCount  int               // in found
}

// Find begins an index search of the entries with Pos < before, where before is at most
// the log's next position. candidates describes the reader's filter as sets of search
// keys. Find returns nil if the filter has no keys or too few readers have asked to
// justify an index. The reader should then scan all sessions. Any goroutine.
func (b *Buffers) Find(candidates [][]uint64, before stream.Pos) *Search {
	if len(candidates) == 0 {
		return nil
	}
	x := &b.index
	x.mu.Lock()
	defer x.mu.Unlock()
	x.touchLocked()
	x.finds++
	if x.finds <= findsWithoutIndex {
		return nil
	}
	return b.search(candidates, span{1, before})
}

func (b *Buffers) search(candidates [][]uint64, in span) *Search {
	s := &Search{buffers: b, candidates: candidates, left: in, found: map[string][]span{}}
	for _, keys := range candidates {
		s.keyCount += len(keys)
	}
	return s
}

// Done reports whether the search is complete.
func (s *Search) Done() bool { return s.left.from >= s.left.before }

// Advance does one bounded step of a search that is not done, and returns its cost as in
// Step.Scanned.
func (s *Search) Advance() (scanned int) { return s.buffers.index.searchStep(s) }

// Sessions returns the sessions in which something was found, in no order.
func (s *Search) Sessions() []string { return slices.Collect(maps.Keys(s.found)) }

func (s *Search) add(session string, next span) {
	spans := s.found[session]
	if last := len(spans) - 1; last >= 0 && (spans[last].before == next.from || s.spanCount >= maxSpans) {
		spans[last].before = next.before
		return
	}
	s.found[session] = append(spans, next)
	s.spanCount++
}

// takeAll treats every remaining entry with Pos < before as a candidate. It is the
// fallback for a range that the index has no room for.
func (s *Search) takeAll(before stream.Pos) (scanned int) {
	names := s.buffers.writtenSince(s.left.from)
	for _, name := range names {
		s.add(name, span{s.left.from, before})
	}
	s.left.from = before
	return Shards + len(names)
}

// writtenSince returns the sessions that may hold an entry at or after p.
func (b *Buffers) writtenSince(p stream.Pos) []string {
	return b.writtenSinceIf(p, func(*buffer) bool { return true })
}

// writtenSinceIf is writtenSince for the sessions that wanted accepts, under their shard's lock.
func (b *Buffers) writtenSinceIf(p stream.Pos, wanted func(*buffer) bool) (names []string) {
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		for s := sh.lists[holdingSession].last; s != nil && s.written >= p; s = s.links[holdingSession].prev {
			if wanted(s) {
				names = append(names, s.name)
			}
		}
		sh.mu.Unlock()
	}
	return names
}
