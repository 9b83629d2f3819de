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
	low, high      uint64 // the batches that are left
}

// NewLookup returns a lookup in the batches from low to high.
func (j *Journal) NewLookup(fleet, session string, low, high uint64) *Lookup {
	return &Lookup{j, fleet, session, max(low, 1), high}
}

// Step passes the session's events in the next batch, or the next few, to visit,
// in no particular order. It leaves out deleted events and damaged batches, and
// reports whether batches may be left. It blocks, so call it in a job.
func (l *Lookup) Step(ctx context.Context, visit func(*Record)) (more bool, err error) {
	if _, _, err := l.j.readable(); err != nil {
		return false, err
	}
	l.low = max(l.low, l.j.First())
	to, known := l.j.index.previous(l.session, l.high)
	if to < l.low {
		return false, nil
	}
	from := to
	if !known {
		from -= min(scanNumbers-1, to-l.low)
	}
	for next := from; next <= to; {
		slice, err := l.j.read(ctx, next, to, pageBytes)
		if err != nil {
			return false, err
		}
		for _, b := range slice.Batches {
			if err := l.j.eachEvent(b, func(r *Record) {
				if r.Session == l.session && r.Fleet == l.fleet {
					visit(r)
				}
			}); err != nil {
				return false, err
			}
		}
		next, l.low = slice.Next, max(l.low, slice.First)
	}
	l.high = from - 1
	return l.high >= l.low, nil
}

// EventBefore passes the event that a place follows to visit, unless it is gone.
// Only the place's Batch and Index count. It blocks, so call it in a job.
func (j *Journal) EventBefore(ctx context.Context, at Cursor, visit func(*Record)) error {
	slice, err := j.read(ctx, at.Batch, at.Batch, pageBytes)
	if err != nil || len(slice.Batches) == 0 {
		return err
	}
	return j.eachEvent(slice.Batches[0], func(r *Record) {
		if r.After.Index == at.Index {
			visit(r)
		}
	})
}

// eachEvent visits the events of a batch that are not deleted, the last first.
func (j *Journal) eachEvent(b Batch, visit func(*Record)) error {
	records, err := unpackBatch(nil, nil, b.Parts)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return fmt.Errorf("batch %d: %w", b.Number, err)
	}
	place(records, Cursor{}, endOf(Cursor{}, b.Number, b.Parts))
	for i := range slices.Backward(records) {
		if r := &records[i]; r.Kind == KindEvent && !j.index.hides(r) {
			visit(r)
		}
	}
	return nil
}

// Lists reports whether the index has a session of this name in a batch up to high.
func (j *Journal) Lists(session string, high uint64) bool {
	batch, known := j.index.previous(session, high)
	return known && batch >= max(j.First(), 1)
}

// previous returns the last batch up to a number that may hold a session. Below
// the floor that is any batch, and known is false.
func (x *index) previous(session string, to uint64) (batch uint64, known bool) {
	hash := uint64(x.hash(session))
	x.mu.RLock()
	defer x.mu.RUnlock()
	for i := sort.Search(len(x.segments), func(i int) bool { return x.segments[i].base > to }) - 1; i >= 0; i-- {
		s := &x.segments[i]
		if offset, ok := s.previous(hash, min(to-s.base, math.MaxUint32), i < len(x.segments)-1); ok {
			return s.base + offset, true
		}
	}
	return min(to, max(x.floor, 1)-1), false
}

func (s *segment) previous(hash, offset uint64, sorted bool) (found uint64, ok bool) {
	var pairs []uint64
	if sorted {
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
