package summary

import (
	"slices"
	"sort"
)

const (
	// A zone is a range of 1 << zoneBits consecutive batches of events in the history on disk. A
	// session's Extent (the record of where its events are) lists the last maxZones zones that have
	// any. So the latest events of a mostly quiet session are found without searching the history's
	// whole index.
	zoneBits = 5
	maxZones = 128
)

// Extent says where a session's events are in the history.
type Extent struct {
	First uint64 // the batch in which its summary begins
	// Forgotten is the last batch that may hold events from an earlier summary of this session,
	// which the table has dropped; or 0.
	Forgotten uint64
	zones     []uint64 // in order
	// late covers the batches with events that did not raise the highest position.
	late []batchRange
}

type batchRange struct{ from, to uint64 }

func (x *Extent) clone() Extent {
	return Extent{x.First, x.Forgotten, slices.Clone(x.zones), slices.Clone(x.late)}
}

// InOrder reports whether the session's events in a batch all have higher positions than its
// events in earlier batches.
func (x *Extent) InOrder(batch uint64) bool {
	return !slices.ContainsFunc(x.late, func(r batchRange) bool { return r.from <= batch && batch <= r.to })
}

func (x *Extent) noteZone(batch uint64) {
	zone, n := batch>>zoneBits, len(x.zones)
	if n > 0 && x.zones[n-1] == zone {
		return
	}
	if n == maxZones {
		x.zones = slices.Delete(x.zones, 0, 1)
	}
	x.zones = append(x.zones, zone)
}

// Ranges implements history.Ranges.
func (x *Extent) Ranges(upTo uint64) (low, high uint64) {
	i := sort.Search(len(x.zones), func(i int) bool { return x.zones[i] > upTo>>zoneBits }) - 1
	switch {
	case upTo < x.First || x.First == 0:
	case i >= 0:
		start := x.zones[i] << zoneBits
		return max(start, x.First), min(start+1<<zoneBits-1, upTo)
	case len(x.zones) == maxZones:
		return x.First, upTo
	}
	return 1, min(x.Forgotten, upTo)
}
