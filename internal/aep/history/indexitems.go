package history

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file has the index as items of a checkpoint.

func segmentKey(base uint64) ItemKey {
	return ItemKey{Kind: ItemSegment, Name: strconv.FormatUint(base, 10)}
}

func (k sessionKey) item() ItemKey { return ItemKey{ItemDeletion, k.fleet, k.name} }

func (s *segment) describe(c *fields.Codec) {
	fields.Number(c, &s.base)
	fields.Number(c, &s.last)
	fields.List(c, &s.pairs, (*fields.Codec).Hash)
}

// changedLocked notes an item for the next checkpoint, if there are checkpoints.
func (x *index) changedLocked(key ItemKey) {
	if x.unsaved != nil {
		x.unsaved[key] = struct{}{}
	}
}

// cut completes a mark, and returns the keys of the items to save with it.
func (x *index) cut(m *mark, whole bool) []ItemKey {
	x.mu.Lock()
	defer x.mu.Unlock()
	m.floor = x.floor
	m.segments = slices.Clone(x.segments)
	m.spans = slices.Clone(x.spans)
	if whole {
		for _, s := range x.segments {
			x.changedLocked(segmentKey(s.base))
		}
		for key := range x.deleted {
			x.changedLocked(key.item())
		}
	}
	return slices.Collect(maps.Keys(x.unsaved))
}

// item returns the current value of a key, without Data if the index has dropped it.
func (x *index) item(key ItemKey) Item {
	x.mu.RLock()
	defer x.mu.RUnlock()
	it := Item{ItemKey: key}
	if key.Kind == ItemDeletion {
		if marker, ok := x.deleted[sessionKey{key.Fleet, key.Name}]; ok {
			it.At = marker
			it.Data = fields.Write(CheckpointVersion, func(c *fields.Codec) { describeCursor(c, &marker) })
		}
	} else if s := x.segmentOfLocked(key); s != nil && !s.paged {
		it.At.Batch = s.last
		it.Data = fields.Write(CheckpointVersion, s.describe)
	}
	return it
}

func (x *index) segmentOfLocked(key ItemKey) *segment {
	base, _ := strconv.ParseUint(key.Name, 10, 64)
	if i := x.findLocked(base); i >= 0 && x.segments[i].base == base {
		return &x.segments[i]
	}
	return nil
}

// saved notes that an item is stored. A full segment then leaves memory for the catalog.
func (x *index) saved(it Item) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var now Cursor
	if it.Kind == ItemDeletion {
		now = x.deleted[sessionKey{it.Fleet, it.Name}]
	} else if s := x.segmentOfLocked(it.ItemKey); s != nil && !s.paged {
		if s.sealed && s.last == it.At.Batch && x.catalog != nil {
			s.pairs, s.paged = nil, true
		}
		now.Batch = s.last
	}
	if now == it.At {
		delete(x.unsaved, it.ItemKey)
	}
}

// discard forgets what is unsaved.
func (x *index) discard() {
	x.mu.Lock()
	defer x.mu.Unlock()
	clear(x.unsaved)
}

// resume fills an empty index from a checkpoint. items has the segments, unless the
// catalog does.
func (x *index) resume(m *mark, items []Item) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.floor = m.floor
	x.segments = m.segments
	x.spans = m.spans
	for i := range x.segments {
		x.segments[i].sealed, x.segments[i].paged = i < len(x.segments)-1, true
	}
	if n := len(x.segments); n > 0 && x.catalog != nil {
		open, err := x.catalog.Get(segmentKey(x.segments[n-1].base))
		if err != nil {
			return err
		}
		items = append(slices.Clip(items), open)
	}
	for _, it := range items {
		var err error
		switch it.Kind {
		case ItemDeletion:
			var marker Cursor
			err = fields.Read(it.Data, CheckpointVersion, func(c *fields.Codec) { describeCursor(c, &marker) })
			if !x.erased[it.Fleet].Covers(marker) {
				x.deleted[sessionKey{it.Fleet, it.Name}] = marker
			}
		case ItemSegment:
			if s := x.segmentOfLocked(it.ItemKey); s != nil && it.Data != nil {
				err = s.fill(it.Data)
			}
		}
		if err != nil {
			return fmt.Errorf("%w: the index: %w", ErrDamaged, err)
		}
	}
	if n := len(x.segments); n > 0 {
		x.segments[n-1].sealed = x.segments[n-1].paged // it is missing, so it takes no more
	}
	return nil
}

// fill gives a segment its stored pairs. The item may have later batches than the mark.
func (s *segment) fill(data []byte) error {
	var stored segment
	if err := fields.Read(data, CheckpointVersion, stored.describe); err != nil {
		return err
	}
	if stored.base != s.base || stored.last < s.last {
		return fields.ErrInvalid
	}
	s.pairs = slices.DeleteFunc(stored.pairs, func(pair uint64) bool { return s.base+pair&math.MaxUint32 > s.last })
	if s.sealed {
		slices.Sort(s.pairs)
	} else {
		slices.SortStableFunc(s.pairs, func(a, b uint64) int { return cmp.Compare(uint32(a), uint32(b)) })
	}
	s.paged = false
	return nil
}

func (x *index) pagedSegments() *segmentCache {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.recent
}

// page reads the pairs of a copy of a segment, if need be, and reports whether it has
// them. Without them, a reader scans the segment's batches.
func (x *index) page(s *segment) bool {
	x.mu.RLock()
	catalog, recent := x.catalog, x.recent
	x.mu.RUnlock()
	if !s.paged || catalog == nil {
		return !s.paged
	}
	if recent.fill(s) {
		return true
	}
	it, err := catalog.Get(segmentKey(s.base))
	if err != nil || s.fill(it.Data) != nil {
		return false
	}
	recent.add(s)
	return true
}
