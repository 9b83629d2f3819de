package history

import (
	"maps"
	"math"

	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// Erasure says where a fleet has ended. Later records under its name are another fleet's.
// It outlasts its marker, and in a cluster also its log. The zero value erases nothing.
type Erasure struct {
	Batch  uint64 // of the marker, which has the batch to itself
	Millis int64  // when that was stored
	// LatestMillis is the latest time of any batch before the erasure, by any writer's clock. It
	// distinguishes those batches from the batches of a replacement log, which uses the same
	// numbers again.
	LatestMillis int64
}

// FileErasure returns an erasure that is stored with its log, and so never meets another.
func FileErasure(batch uint64, millis int64) Erasure {
	return Erasure{Batch: batch, Millis: millis, LatestMillis: math.MaxInt64}
}

// Covers reports whether a place precedes the erasure.
func (e Erasure) Covers(at Cursor) bool { return at.Batch < e.Batch && at.Time <= e.LatestMillis }

// Is reports whether both have the same marker.
func (e Erasure) Is(other Erasure) bool { return e.Batch == other.Batch && e.Millis == other.Millis }

// Follows reports whether e is the later of two. Only between two logs does the time decide.
func (e Erasure) Follows(other Erasure) bool {
	if other.Covers(e.place()) {
		return false
	}
	return e.Covers(other.place()) || e.Millis > other.Millis
}

func (e Erasure) place() Cursor { return Cursor{Batch: e.Batch, Time: e.Millis} }

// describe is the stored format.
func (e *Erasure) describe(c *fields.Codec) {
	fields.Number(c, &e.Batch)
	fields.Number(c, &e.Millis)
	fields.Number(c, &e.LatestMillis)
}

// Item returns the erasure as a checkpoint or a bucket has it.
func (e Erasure) Item(fleet string) Item {
	return Item{ItemKey: ItemKey{Kind: ItemErasure, Fleet: fleet}, Data: fields.Write(CheckpointVersion, e.describe)}
}

// Erasures has the latest erasure under each fleet's name.
type Erasures map[string]Erasure

// ErasuresIn returns the intact erasures among items.
func ErasuresIn(items ...Item) Erasures {
	found := Erasures{}
	for _, it := range items {
		var e Erasure
		if it.Kind == ItemErasure && fields.Read(it.Data, CheckpointVersion, e.describe) == nil {
			found[it.Fleet] = e
		}
	}
	return found
}

// Hide reports whether a placed record belongs to a fleet that was erased after it.
func (all Erasures) Hide(r *Record) bool {
	return len(all) > 0 && r.Kind != KindTransient && all[r.Fleet].Covers(r.After)
}

// After returns those that follow the known ones.
func (all Erasures) After(known Erasures) Erasures {
	later := Erasures{}
	for fleet, e := range all {
		if e.Follows(known[fleet]) {
			later[fleet] = e
		}
	}
	return later
}

// Items returns an item for each erasure.
func (all Erasures) Items() (items []Item) {
	for fleet, e := range all {
		items = append(items, e.Item(fleet))
	}
	return items
}

// with returns a copy in which others replace the erasures of their fleets.
func (all Erasures) with(others Erasures) Erasures {
	both := make(Erasures, len(all)+len(others))
	maps.Copy(both, all)
	maps.Copy(both, others)
	return both
}
