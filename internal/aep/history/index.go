package history

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/internal/lib/memory"
)

const (
	// segmentPairs is the size of a segment. The open one is searched linearly.
	segmentPairs = 1 << 12
	// maxPagedSegments is how many segments one search reads from the catalog.
	maxPagedSegments = 16
	// A span of the table of times ends after spanBatches or spanBytes, which is
	// how much a reader may scan to find a time.
	spanBatches = 1024
	spanBytes   = 1 << 20
	// The segments get 1/indexShare of the log's size, but at least minIndexBytes.
	indexShare    = 40
	minIndexBytes = 1 << 20
	// One fleet's old batch keeps the log's beginning in place, while any number of a noisy
	// fleet's batches are appended and trimmed. So there is at most one segment for each
	// segmentLogBytes of the log's size, and one span for each spanLogBytes. A log without
	// holes needs fewer.
	segmentLogBytes = 64 * segmentPairs
	spanLogBytes    = 64 * spanBatches
	minBoundedBytes = 16 << 20
	// everySession is the hash under which damaged batches are listed.
	everySession = 0
)

// index says, in memory, where things are in the log: which batches hold a
// session, which sessions are deleted, and where a time begins. The follower
// builds it as it reads. Any goroutine.
//
// With a Catalog, full segments leave memory and are read from there on demand. Without one,
// the index forgets which sessions the oldest batches hold when it reaches its memory limit,
// and readers then scan those batches. A deletion is remembered until its marker is trimmed, by
// which time the events that it hides are gone too.
type index struct {
	// Immutable after construction.
	plan        memory.Plan
	recentBytes int64

	mu sync.RWMutex
	// Guarded by mu.
	segments []segment // oldest first; all but the last are sealed
	floor    uint64    // the segments cover the batches from here on
	maxPairs int
	logBytes int64  // bounds the segments and spans; 0 for a log without holes
	drops    *Drops // as of a few seconds ago, but with all that the follower has missed
	spans    []span
	deleted  map[sessionKey]Cursor // the latest marker of each session
	erased   Erasures              // replaced, never changed; a reset keeps it
	first    uint64                // no batch below it is held
	unsaved  map[ItemKey]struct{}  // nil without checkpoints
	catalog  Catalog               // or nil
	recent   *segmentCache         // of the catalog; a reset replaces it
}

// segment lists which sessions the batches from base on hold.
type segment struct {
	base  uint64
	last  uint64   // the highest batch in it
	pairs []uint64 // hash of a session's name << 32 | batch - base

	sealed bool    // it takes no more, and pairs is sorted; otherwise in the order of the batches
	key    ItemKey // once it has changed
	paged  bool    // pairs is not in memory
}

// span is a run of batches in the table of times.
type span struct {
	first          uint64
	latest         int64 // the highest time in it; the writers' clocks may disagree
	batches, bytes int
}

type sessionKey struct{ fleet, name string }

// reset empties the index for a log in this state.
func (x *index) reset(state State, saves bool, catalog Catalog) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.segments = nil
	x.spans = nil
	x.deleted = map[sessionKey]Cursor{}
	x.floor, x.first = state.First, state.First
	if state.Drops != nil { // a file that was copied back has lost its later erasures
		x.erased = maps.Clone(x.erased)
		maps.DeleteFunc(x.erased, func(_ string, e Erasure) bool { return e.Batch > state.Last })
	}
	x.unsaved = nil
	x.catalog = catalog
	x.recent = newSegmentCache(x.recentBytes)
	if saves {
		x.unsaved = map[ItemKey]struct{}{}
	}
	x.maxPairs = int(x.plan.Fit(max(cmp.Or(state.MaxBytes, 1<<30)/indexShare, minIndexBytes)) / 8)
	x.drops, x.logBytes = state.Drops, 0
	if state.Drops != nil {
		x.logBytes = max(cmp.Or(state.MaxBytes, 1<<30), minBoundedBytes)
	}
}

// noteDrops takes the log's drops, unless it has later ones.
func (x *index) noteDrops(d *Drops) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if d.isLater(x.drops) {
		x.drops = d
	}
}

// dropped returns the latest batch of some fleets, or of any, that the index may never have
// listed because it was dropped.
func (x *index) dropped(fleets ...string) uint64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.drops.latestOf(0, fleets, 0, x.erased)
}

// begin says from which number on the follower has really read the log.
func (x *index) begin(number uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.floor = max(x.floor, number)
}

// hashOf ignores the fleet, so that a reader of all fleets needs only one. A
// collision costs a read. The values are stored.
func hashOf(session string) uint32 { return max(uint32(xxhash.Sum64String(session)), everySession+1) }

// add lists the stored records of the batch that ends at end. A damaged batch
// has none.
func (x *index) add(end Cursor, records []Record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := x.openSegmentLocked(end.Batch)
	s.last = end.Batch
	if s.key == (ItemKey{}) {
		s.key = segmentKey(s.base)
	}
	x.changedLocked(s.key)
	start, bytes := len(s.pairs), 0
	pair := func(hash uint32) { s.pairs = append(s.pairs, uint64(hash)<<32|(end.Batch-s.base)) }
	if records == nil {
		pair(everySession)
	}
	for i := range records {
		switch r := &records[i]; r.Kind {
		case KindDelete:
			if x.erased.Hide(r) {
				continue
			}
			x.deleted[sessionKey{r.Fleet, r.Session}] = r.After
			x.changedLocked(sessionKey{r.Fleet, r.Session}.item())
		case KindEvent:
			bytes += len(r.Text)
			pair(hashOf(r.Session))
		}
	}
	slices.Sort(s.pairs[start:])
	s.pairs = s.pairs[:start+len(slices.Compact(s.pairs[start:]))]

	if n := len(x.spans); n == 0 || x.spans[n-1].batches >= spanBatches || x.spans[n-1].bytes >= spanBytes {
		x.thinSpansLocked()
		x.spans = append(x.spans, span{first: end.Batch})
	}
	last := &x.spans[len(x.spans)-1]
	last.latest = max(last.latest, end.Time)
	last.batches++
	last.bytes += bytes
}

// thinSpansLocked joins the older half of the spans in pairs if there are too many.
func (x *index) thinSpansLocked() {
	if x.logBytes == 0 || int64(len(x.spans)) < x.logBytes/spanLogBytes {
		return
	}
	pairs := len(x.spans) / 4
	for i := range pairs {
		a, b := x.spans[2*i], x.spans[2*i+1]
		x.spans[i] = span{a.first, max(a.latest, b.latest), a.batches + b.batches, a.bytes + b.bytes}
	}
	x.spans = slices.Delete(x.spans, pairs, 2*pairs)
}

// openSegmentLocked returns the segment for a new batch.
func (x *index) openSegmentLocked(batch uint64) *segment {
	if n := len(x.segments); n > 0 {
		last := &x.segments[n-1]
		if !last.sealed && len(last.pairs) < segmentPairs && batch-last.base <= math.MaxUint32 {
			return last
		}
		last.pairs = slices.Clone(last.pairs) // frees the spare capacity
		slices.Sort(last.pairs)
		last.sealed = true
		if !last.paged {
			x.changedLocked(segmentKey(last.base))
		}
	}
	x.segments = append(x.segments, segment{base: batch})
	if x.logBytes > 0 && int64(len(x.segments)) > x.logBytes/segmentLogBytes {
		x.dropSegmentLocked()
	}
	for x.pairsLocked() > x.maxPairs-segmentPairs {
		if x.catalog == nil {
			x.dropSegmentLocked()
			continue
		}
		// Saves fail or fall behind, so this one is given up, and readers scan its batches.
		unsaved := &x.segments[slices.IndexFunc(x.segments, func(s segment) bool { return len(s.pairs) > 0 })]
		unsaved.pairs, unsaved.paged = nil, true
	}
	return &x.segments[len(x.segments)-1]
}

func (x *index) pairsLocked() (n int) {
	for i := range x.segments {
		n += len(x.segments[i].pairs)
	}
	return n
}

// dropSegmentLocked forgets the oldest of several segments.
func (x *index) dropSegmentLocked() {
	x.floor = x.segments[0].last + 1
	x.changedLocked(segmentKey(x.segments[0].base))
	x.segments = slices.Delete(x.segments, 0, 1)
}

// trim forgets what concerns only the batches below first.
func (x *index) trim(first uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if first < x.first {
		return
	}
	// Deletions go one round late, because a reader may just have read what they hide.
	for key, marker := range x.deleted {
		if marker.Batch < x.first || marker.Batch <= x.drops.deletions(0) {
			delete(x.deleted, key)
			x.changedLocked(key.item())
		}
	}
	x.first = first
	for len(x.segments) > 1 && x.segments[1].base <= first {
		x.dropSegmentLocked()
	}
	gone := 0
	for gone+1 < len(x.spans) && x.spans[gone+1].first <= first {
		gone++
	}
	x.spans = slices.Delete(x.spans, 0, gone)
}

// findLocked returns the index of the last segment that begins at or before a batch, or -1.
func (x *index) findLocked(batch uint64) int {
	return sort.Search(len(x.segments), func(i int) bool { return x.segments[i].base > batch }) - 1
}

// segmentAt returns a copy of that segment. The pairs that it has do not change.
func (x *index) segmentAt(batch uint64) (s segment, found bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if i := x.findLocked(batch); i >= 0 {
		return x.segments[i], true
	}
	return s, false
}

// segmentFrom returns a copy of the first segment with a batch from a number on. known is
// false below the floor.
func (x *index) segmentFrom(batch uint64) (s segment, found, known bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if i := sort.Search(len(x.segments), func(i int) bool { return x.segments[i].last >= batch }); i < len(x.segments) {
		s, found = x.segments[i], true
	}
	return s, found, batch >= x.floor
}

// next returns the first batch from a number on that may hold one of the sessions with these
// hashes, or 0 if there is none. If the index does not cover that number, any batch may: it
// then returns from, and known is false.
func (x *index) next(hashes []uint32, from uint64) (batch uint64, known bool) {
	for at, paged := from, 0; ; {
		s, found, known := x.segmentFrom(at)
		switch {
		case !known:
			return from, false
		case !found:
			return 0, true
		case s.paged:
			paged++
		}
		if paged > maxPagedSegments || !x.page(&s) {
			return max(s.base, from), s.base > from
		}
		if batch = s.next(hashes, max(at, s.base)-s.base); batch != 0 {
			return batch, true
		}
		at = s.last + 1
	}
}

func (s *segment) next(hashes []uint32, offset uint64) (batch uint64) {
	if !s.sealed {
		i := sort.Search(len(s.pairs), func(i int) bool { return s.pairs[i]&math.MaxUint32 >= offset })
		for _, pair := range s.pairs[i:] {
			if slices.Contains(hashes, uint32(pair>>32)) {
				return s.base + pair&math.MaxUint32
			}
		}
		return 0
	}
	for _, hash := range hashes {
		if i, _ := slices.BinarySearch(s.pairs, uint64(hash)<<32|offset); i < len(s.pairs) && uint32(s.pairs[i]>>32) == hash {
			if found := s.base + s.pairs[i]&math.MaxUint32; batch == 0 || found < batch {
				batch = found
			}
		}
	}
	return batch
}

// vacant reports whether the numbers from one to before another are known to have
// held no event.
func (x *index) vacant(from, to uint64) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return from >= x.floor && !slices.ContainsFunc(x.segments, func(s segment) bool {
		return s.last >= from && s.base < to && (s.paged || slices.ContainsFunc(s.pairs, func(pair uint64) bool {
			batch := s.base + pair&math.MaxUint32
			return from <= batch && batch < to
		}))
	})
}

// seek returns a batch from which to scan for the first one stored at or after
// a time, or 0 for the oldest. It goes one span further back than it must, so
// that the scan also meets a damaged batch just before that one.
func (x *index) seek(millis int64) uint64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	i := slices.IndexFunc(x.spans, func(s span) bool { return s.latest >= millis })
	if i < 0 {
		i = len(x.spans)
	}
	if i <= 1 {
		return 0
	}
	return x.spans[i-1].first
}

// hides reports whether a later marker has deleted a placed record's session or fleet.
func (x *index) hides(r *Record) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	marker, ok := x.deleted[sessionKey{r.Fleet, r.Session}]
	return (ok && r.After.Before(marker)) || x.erased.Hide(r)
}

// hidesAny reports whether it hides any event among the records.
func (x *index) hidesAny(records []Record) bool {
	for i := range records {
		if records[i].Kind == KindEvent && x.hides(&records[i]) {
			return true
		}
	}
	return false
}

// bytes estimates the memory in use.
func (x *index) bytes() int64 {
	const (
		segmentSize  = 88
		spanSize     = 32
		deletionSize = 160
	)
	x.mu.RLock()
	defer x.mu.RUnlock()
	return int64(8*x.pairsLocked() + segmentSize*len(x.segments) + spanSize*len(x.spans) + deletionSize*len(x.deleted))
}
