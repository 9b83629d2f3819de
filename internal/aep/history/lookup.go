package history

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
)

// scanNumbers is how many numbers one step of a Lookup covers where the index does
// not reach.
const scanNumbers = 256

// Lookup reads one session's batches, the newest first. It holds nothing between
// steps. One goroutine at a time may use it.
type Lookup struct {
	j              *Journal
	fleet, session string
	ranges         Ranges
	high           uint64 // the last batch that is left
}

// NewLookup returns a lookup in some ranges of batches, from high downwards.
func (j *Journal) NewLookup(fleet, session string, ranges Ranges, high uint64) *Lookup {
	return &Lookup{j, fleet, session, ranges, high}
}

// Step passes the session's events in the next batch, or the next few, to visit,
// in no particular order. It leaves out deleted events and damaged batches, and
// reports whether batches may be left. It blocks, so call it in a job.
func (l *Lookup) Step(ctx context.Context, visit func(*Record)) (more bool, err error) {
	if _, _, err := l.j.readable(); err != nil {
		return false, err
	}
	first := max(l.j.First(), 1)
	low, high := l.ranges(l.high)
	low = max(low, first)
	if high < low {
		return false, nil
	}
	to, known := l.j.index.previous(l.session, low, high)
	if to < low {
		l.high = low - 1
		return l.high >= first, nil
	}
	from := to
	if !known {
		from -= min(scanNumbers-1, to-low)
	}
	for next := from; next <= to; {
		slice, err := l.j.read(ctx, next, to, pageBytes)
		if err != nil {
			return false, err
		}
		for _, b := range slice.Batches {
			if err := l.j.eachEvent(ctx, b, func(r *Record) {
				if r.Session == l.session && r.Fleet == l.fleet {
					visit(r)
				}
			}); err != nil {
				return false, err
			}
		}
		next, first = slice.Next, max(first, slice.First, slice.Drops.Through(slice.First, l.fleet)+1)
	}
	l.high = from - 1
	_, left := l.ranges(l.high)
	return left >= first, nil
}

// EventsIn passes the events of a batch to visit, the last first, unless the batch is gone.
// It blocks, so call it in a job.
func (j *Journal) EventsIn(ctx context.Context, batch uint64, visit func(*Record)) error {
	slice, err := j.read(ctx, batch, batch, pageBytes)
	if err != nil || len(slice.Batches) == 0 {
		return err
	}
	return j.eachEvent(ctx, slice.Batches[0], visit)
}

// eachEvent visits the events of a batch that are not deleted, the last first. A batch
// can be one large request, so the job gives way between them.
func (j *Journal) eachEvent(ctx context.Context, b Batch, visit func(*Record)) error {
	turn := turnOf(ctx)
	turn.Yield()
	records, err := unpackBatch(nil, nil, b.Parts)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return fmt.Errorf("batch %d: %w", b.Number, err)
	}
	place(records, Cursor{}, endOf(Cursor{}, b.Number, b.Parts))
	for i := range slices.Backward(records) {
		turn.Yield()
		if r := &records[i]; r.Kind == KindEvent && !j.index.hides(r) {
			visit(r)
		}
	}
	return nil
}

// Lists reports whether the index may have a session of this name in a batch up to high.
func (j *Journal) Lists(session string, high uint64) bool {
	batch, known := j.index.previous(session, j.First(), high)
	return known && batch >= max(j.First(), 1)
}

// previous returns the last batch up to the number to that may hold a session, or a number
// below low if there is none. Where the index does not reach, any batch may hold it, and known
// is false.
func (x *index) previous(session string, low, to uint64) (batch uint64, known bool) {
	hash := uint64(hashOf(session))
	for paged := 0; to >= max(low, 1); {
		s, found := x.segmentAt(to)
		if !found {
			x.mu.RLock()
			defer x.mu.RUnlock()
			return min(to, max(x.floor, 1)-1), false
		}
		if s.paged {
			paged++
		}
		if paged > maxPagedSegments {
			return to, true
		}
		if !x.page(&s) {
			return to, false
		}
		if offset, ok := s.previous(hash, min(to-s.base, math.MaxUint32)); ok {
			return s.base + offset, true
		}
		to = s.base - 1
	}
	return to, true
}

func (s *segment) previous(hash, offset uint64) (found uint64, ok bool) {
	var pairs []uint64
	if s.sealed {
		end := sort.Search(len(s.pairs), func(i int) bool { return s.pairs[i] > hash<<32|offset })
		pairs = s.pairs[max(end-1, 0):end]
	} else { // in the order of the batches
		pairs = s.pairs[:sort.Search(len(s.pairs), func(i int) bool { return s.pairs[i]&math.MaxUint32 > offset })]
	}
	for _, pair := range slices.Backward(pairs) {
		if pair>>32 == hash {
			return pair & math.MaxUint32, true
		}
	}
	return 0, false
}

// DeletionOf returns the place of a session's latest deletion marker that the log still has, or zero.
func (j *Journal) DeletionOf(fleet, session string) Cursor {
	j.index.mu.RLock()
	defer j.index.mu.RUnlock()
	return j.index.deleted[sessionKey{fleet, session}]
}

// Deletions lists, by fleet, the sessions for which DeletionOf has a marker.
func (j *Journal) Deletions() map[string][]string {
	j.index.mu.RLock()
	defer j.index.mu.RUnlock()
	all := map[string][]string{}
	for key := range j.index.deleted {
		all[key.fleet] = append(all[key.fleet], key.name)
	}
	return all
}
