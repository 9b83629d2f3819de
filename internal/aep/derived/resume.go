package derived

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

const (
	// RememberedSessions times a fleet's session limit is how many evicted sessions its
	// buffers are sure to remember, so that a replay can mark them.
	RememberedSessions = 4
	// archivePage is how many summaries one read of the archive returns.
	archivePage = 256
)

// Reset begins a read-back, after the hub has dropped its sessions.
func (d *State) Reset(log history.State) {
	d.reopenTotals(log)
	d.hub.Summaries.SetHistoryBytes(cmp.Or(log.MaxBytes, 1<<30))
	d.hub.Summaries.Begin(0, log.MaxAge)
	d.archive.Store(nil)
	d.log, d.lacksStart = log, log.Drops.Common(log.First) > 0
	d.place, d.readingBack = log.Start(), true
	d.lastLoss = 0
	if d.lacksStart {
		d.NoteLoss()
	}
	d.dropped = map[string]uint64{}
	d.eachDrop(func(f *hub.Fleet, drop history.Drop) {
		d.dropped[f.Name] = drop.Batch
		f.Buffers.NoteLoss(d.hub.Events.Next())
	})
	d.noteLackingStarts()
}

// Begin implements history.Deriver.
func (d *State) Begin(archive history.Archive) {
	keeping := summary.InCheckpoints
	if archive != nil {
		keeping = summary.InArchive
		d.archive.Store(&archive)
	}
	d.hub.Summaries.Begin(keeping, d.log.MaxAge)
	if d.salvaged != nil {
		d.salvaged()
		d.salvaged = nil
	}
	d.noteLackingStarts()
	d.upkeep = newUpkeep(time.Now())
}

// Resume implements history.Deriver (R1604).
func (d *State) Resume(ctx context.Context, state []byte, items []history.Item) error {
	d.lacksStart = false
	d.hub.Summaries.ForgetLosses() // the checkpoint says what its summaries lack
	clear(d.dropped)
	if err := d.load(state, items); err != nil {
		return asDamage(err)
	}
	if d.lacksTotals {
		if err := d.recount(); err != nil {
			return err
		}
	}
	var archived []history.Item
	for _, f := range d.hub.All() {
		latest, err := d.latestArchived(f)
		if err != nil {
			return err
		}
		archived = append(archived, latest...)
	}
	if archive := d.archive.Load(); archive != nil { // another relay may have saved meanwhile (USAGE-1)
		items, err := (*archive).Load(ctx)
		if err != nil {
			return err
		}
		d.loadUsage(items, d.log.Last)
	}
	if err := d.loadSummaries(archived); err != nil {
		// The log goes on from the mark, so the others are still true. The full read
		// counts nothing twice.
		d.salvaged = func() { d.salvage(state, archived, d.log) }
		return asDamage(err)
	}
	return nil
}

func asDamage(err error) error {
	if errors.Is(err, fields.ErrInvalid) {
		return fmt.Errorf("%w: the checkpoint: %w", history.ErrDamaged, err)
	}
	return err
}

// latestArchived returns those of a fleet's summaries that may have a row or a buffer.
func (d *State) latestArchived(f *hub.Fleet) (all []history.Item, _ error) {
	archive := d.archive.Load()
	if archive == nil {
		return nil, nil
	}
	for class := range uint8(history.Classes) {
		items, err := d.latestOfClass(*archive, f, class)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
	}
	return all, nil
}

// latestOfClass returns the newest summaries of a class, and beyond those the ones to which
// their people's shares may give a row (R1863).
func (d *State) latestOfClass(archive history.Archive, f *hub.Fleet, class uint8) (taken []history.Item, _ error) {
	rows, room := int64(summary.RowsOfClass(class)), d.hub.Summaries.Limit()
	newest := max(int(rows), (1+RememberedSessions)*f.Buffers.SessionLimit())
	counts, sizes, now := summary.Holdings{}, summary.Holdings{}, time.Now().UnixMilli()
	counted := 0 // of taken; a small archive needs no counts
	var bytes, mostRows, mostBytes int64
	for before := afterAll; ; {
		items, err := archive.Summaries(f.Name, class, before, archivePage)
		if err != nil {
			return nil, err
		}
		if len(taken) < newest && bytes < room {
			taken = append(taken, items...)
			bytes += dataBytes(items)
		} else if len(items) > 0 {
			f.Summaries.NoteArchived()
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
		if len(items) < archivePage {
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
