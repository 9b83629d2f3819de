package history

import (
	"context"
	"maps"
	"time"
)

// FleetLog is a Log that keeps each fleet's events in separate batches. When it is full, it
// drops the oldest batches of the fleet that uses the most space (R1810). Its batch numbers are
// consecutive, so a missing number is a hole that retention has made.
type FleetLog interface {
	MultiLog
	// AppendWork returns how much of the latest append's time was work, and not a wait for the
	// disk or for another writer. It does not block.
	AppendWork() time.Duration
	// FollowPast is Follow, but calls hole for each run of dropped batches instead of
	// failing with ErrLost.
	FollowPast(ctx context.Context, from uint64, deliver func(number uint64, parts [][]byte) error, hole func(Hole) error) error
}

// Hole is a run of dropped batches.
type Hole struct {
	From, To uint64
	Drops    *Drops // as of the batches that follow
}

// Drops says whose batches a FleetLog has dropped. A nil *Drops stands for any other log,
// in which every fleet may have lost all that precedes the oldest batch. Immutable.
type Drops struct {
	// Fleets has each fleet's latest dropped batch. It has no events left before that.
	Fleets map[string]Drop
	// Unknown is the latest dropped batch that may have held anything. No earlier one is left.
	Unknown uint64
	// Markers is the latest dropped batch with a deletion marker.
	Markers uint64
	// Latest is the highest of all these. A batch that is missing above it is damage.
	Latest uint64
}

// Drop is a dropped batch.
type Drop struct {
	Batch  uint64
	Millis int64 // none of the fleet's dropped batches was stored later
}

// Common returns the batch up to which every fleet may have lost events, in a log that
// begins with first.
func (d *Drops) Common(first uint64) uint64 {
	if d == nil {
		return max(first, 1) - 1
	}
	return d.Unknown
}

// Through returns the batch up to which a fleet has no events left.
func (d *Drops) Through(first uint64, fleet string) uint64 {
	if d == nil {
		return d.Common(first)
	}
	return max(d.Unknown, d.Fleets[fleet].Batch)
}

// latestOf returns the latest dropped batch that may have held events of some fleets, or of
// any if none is named. It leaves out losses that are known to be older than millis, and
// those of fleets that were erased since.
func (d *Drops) latestOf(first uint64, fleets []string, millis int64, erased Erasures) uint64 {
	latest := d.Common(first)
	if d == nil {
		return latest
	}
	note := func(name string, drop Drop) {
		if drop.Millis >= millis && drop.Batch > erased[name].Batch {
			latest = max(latest, drop.Batch)
		}
	}
	for _, name := range fleets {
		note(name, d.Fleets[name])
	}
	if len(fleets) == 0 {
		for name, drop := range d.Fleets {
			note(name, drop)
		}
	}
	return latest
}

// deletions returns the latest dropped batch that may have held a deletion marker.
func (d *Drops) deletions(first uint64) uint64 {
	if d == nil {
		return d.Common(first)
	}
	return max(d.Unknown, d.Markers)
}

// covers reports whether retention explains that a batch is missing.
func (d *Drops) covers(first, batch uint64) bool {
	return batch < first || (d != nil && batch <= d.Latest)
}

// after returns the fleets' drops that earlier does not have yet.
func (d *Drops) after(earlier *Drops) *Drops {
	if d == nil || earlier == nil {
		return d
	}
	later := *d
	later.Fleets = map[string]Drop{}
	for name, drop := range d.Fleets {
		if drop.Batch > earlier.Fleets[name].Batch {
			later.Fleets[name] = drop
		}
	}
	return &later
}

// without leaves out the drops of fleets that were erased since.
func (d *Drops) without(erased Erasures) *Drops {
	if d == nil || len(erased) == 0 {
		return d
	}
	rest := *d
	rest.Fleets = maps.Clone(d.Fleets)
	maps.DeleteFunc(rest.Fleets, func(name string, drop Drop) bool { return drop.Batch < erased[name].Batch })
	return &rest
}

// isLater reports whether d has a drop that other lacks, and is not known to be older. A log
// forgets the drops of erased fleets (R4494), so an older d may have such a drop too.
func (d *Drops) isLater(other *Drops) bool {
	if d == nil || other == nil {
		return d != nil
	}
	if d.Latest < other.Latest {
		return false
	}
	for name, drop := range d.Fleets {
		if drop.Batch < other.Fleets[name].Batch {
			return false
		}
	}
	return d.Unknown > other.Unknown || d.Markers > other.Markers || len(d.after(other).Fleets) > 0
}

// trims is what retention has removed, as a Slice tells it.
type trims struct {
	first uint64
	drops *Drops
}

func (s Slice) trims() trims { return trims{s.First, s.Drops} }

// with returns what is known from two looks at one log, in either order.
func (t trims) with(other trims) trims {
	t.first = max(t.first, other.first)
	if other.drops.isLater(t.drops) {
		t.drops = other.drops
	}
	return t
}
