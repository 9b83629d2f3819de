package store

import (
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
	// rememberedSessions times a fleet's session limit is how many evicted sessions its
	// buffers are sure to remember, so that a replay can mark them.
	rememberedSessions = 4
	// archivePage is how many summaries one read of the archive returns.
	archivePage = 256
)

var _ history.Deriver = (*sink)(nil)

// Begin implements history.Deriver.
func (k *sink) Begin(archive history.Archive) {
	keeping := summary.InCheckpoints
	if archive != nil {
		keeping = summary.InArchive
		k.s.archive.Store(&archive)
	}
	k.s.hub.Summaries.Begin(keeping, k.state.MaxAge)
	if k.salvaged != nil {
		k.salvaged()
		k.salvaged = nil
	}
	k.noteLackingStarts()
	k.upkeep = newUpkeep(time.Now())
}

// Resume implements history.Deriver (R1604).
func (k *sink) Resume(ctx context.Context, placed history.Cursor, state []byte, items []history.Item) error {
	k.lacksStart = false
	k.s.hub.Summaries.ForgetLosses() // the checkpoint says what its summaries lack
	clear(k.dropped)
	if err := k.Load(state, items); err != nil {
		return asDamage(err)
	}
	if k.lacksTotals {
		if err := k.recount(); err != nil {
			return err
		}
	}
	var archived []history.Item
	for _, f := range k.s.hub.All() {
		latest, err := k.latestArchived(f)
		if err != nil {
			return err
		}
		archived = append(archived, latest...)
	}
	if archive := k.s.archive.Load(); archive != nil { // another relay may have saved meanwhile (USAGE-1)
		items, err := (*archive).Load(ctx)
		if err != nil {
			return err
		}
		k.LoadUsage(items, k.state.Last)
	}
	if err := k.LoadSummaries(archived); err != nil {
		// The log goes on from the mark, so the others are still true. The full read
		// counts nothing twice.
		k.salvaged = func() { k.Salvage(state, archived, k.state) }
		return asDamage(err)
	}
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	if err := k.refill(ctx, placed.Batch); err != nil {
		return err
	}
	k.s.window.Store(&window{k.s.hub.Events.Next(), placed})
	k.s.applied.place = placed
	return nil
}

func asDamage(err error) error {
	if errors.Is(err, fields.ErrInvalid) {
		return fmt.Errorf("%w: the checkpoint: %w", history.ErrDamaged, err)
	}
	return err
}

// latestArchived returns those of a fleet's summaries that may have a row or a buffer.
func (k *sink) latestArchived(f *hub.Fleet) (all []history.Item, _ error) {
	archive := k.s.archive.Load()
	if archive == nil {
		return nil, nil
	}
	for class := range uint8(history.Classes) {
		items, err := k.latestOfClass(*archive, f, class)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
	}
	return all, nil
}

// latestOfClass returns the newest summaries of a class, and beyond those the ones to which
// their people's shares may give a row (R1863).
func (k *sink) latestOfClass(archive history.Archive, f *hub.Fleet, class uint8) (taken []history.Item, _ error) {
	rows, room := int64(summary.RowsOfClass(class)), k.s.hub.Summaries.Limit()
	newest := max(int(rows), (1+rememberedSessions)*f.Buffers.SessionLimit())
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
