package derived

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// This file chooses the summaries that a start loads from the catalog.

const (
	// RememberedSessions is a multiplier. A fleet keeps replay buffers for a limited number of
	// sessions, and remembers at least this many times as many sessions whose buffers it has
	// evicted, so that a replay can report that their events are missing.
	RememberedSessions = 4
	// catalogPage is how many summaries one read of the catalog returns.
	catalogPage = 256
)

// latestOfFleet returns a fleet's summaries that may have a row or a buffer.
func (d *State) latestOfFleet(catalog history.Catalog, f *hub.Fleet) (all []history.Item, _ error) {
	for class := range uint8(history.Classes) {
		items, err := d.latestOfClass(catalog, f, class)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
	}
	return all, nil
}

// latestOfClass returns the session summaries to load from disk when the relay starts, for one
// class of sessions (ended, waiting for an answer, or other). It takes the newest ones, up to the
// limits on memory and on rows in the list of sessions. Those limits are shared fairly among a
// fleet's people, so it also takes older summaries of people who have not used up their share
// (R1863).
func (d *State) latestOfClass(catalog history.Catalog, f *hub.Fleet, class uint8) (taken []history.Item, _ error) {
	rows, room := int64(summary.RowsOfClass(class)), d.hub.Summaries.Limit()
	newest := max(int(rows), (1+RememberedSessions)*f.Buffers.SessionLimit())
	counts := summary.Holdings{}
	sizes := summary.Holdings{}
	now := time.Now().UnixMilli()
	counted := 0 // how many of taken are in counts and sizes; a small catalog needs none
	var bytes, mostRows, mostBytes int64
	for before := afterAll; ; {
		items, err := catalog.Summaries(f.Name, class, before, catalogPage)
		if err != nil {
			return nil, err
		}
		if len(taken) < newest && bytes < room {
			taken = append(taken, items...)
			bytes += dataBytes(items)
		} else if len(items) > 0 {
			f.Summaries.NoteCataloged()
			if !summary.MayHaveRow(items[0], now) {
				return taken, nil
			}
			if counted < len(taken) {
				countPeople(counts, sizes, taken[counted:])
				counted = len(taken)
				mostRows, mostBytes = counts.Level(int64(counted)-rows+1), sizes.Level(sizes.Sum().Amount-room+1)
			}
			for _, it := range items {
				if person := counts.PersonIn(it); counts[person].Amount <= mostRows && sizes[person].Amount <= mostBytes {
					taken = append(taken, it)
				}
			}
		}
		if len(items) < catalogPage {
			return taken, nil
		}
		before = items[len(items)-1].At
	}
}

func countPeople(counts, sizes summary.Holdings, items []history.Item) {
	for _, it := range items {
		person := counts.PersonIn(it)
		counts.Add(person, summary.Holding{Amount: 1})
		sizes.Add(person, summary.Holding{Amount: int64(len(it.Data))})
	}
}

var afterAll = history.Cursor{Batch: math.MaxUint64}

func dataBytes(items []history.Item) (n int64) {
	for _, it := range items {
		n += int64(len(it.Data))
	}
	return n
}
