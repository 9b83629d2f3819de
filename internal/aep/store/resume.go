package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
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
	if k.lacksStart {
		k.s.hub.Summaries.NoteLoss(summary.Place{}, time.Now().UnixMilli())
	}
	k.upkeep = newUpkeep(time.Now())
}

// Resume implements history.Deriver (R1604).
func (k *sink) Resume(ctx context.Context, placed history.Cursor, state []byte, items []history.Item) error {
	k.lacksStart = false
	if err := k.Load(state, items); err != nil {
		return asDamage(err)
	}
	for _, f := range k.s.hub.All() {
		if err := k.loadArchived(f); err != nil {
			return asDamage(err)
		}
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

// loadArchived loads those of a fleet's summaries that may have a row or a buffer.
func (k *sink) loadArchived(f *hub.Fleet) error {
	archive := k.s.archive.Load()
	if archive == nil {
		return nil
	}
	var all []history.Item
	for class := range uint8(history.Classes) {
		left := max(summary.RowsOfClass(class), (1+rememberedSessions)*f.Buffers.SessionLimit())
		room := k.s.hub.Summaries.Limit()
		for before := afterAll; ; before = all[len(all)-1].At {
			if left <= 0 || room <= 0 {
				f.Summaries.NoteArchived()
				break
			}
			items, err := (*archive).Summaries(f.Name, class, before, archivePage)
			if err != nil {
				return err
			}
			all = append(all, items...)
			if len(items) < archivePage {
				break
			}
			left -= len(items)
			room -= dataBytes(items)
		}
	}
	return f.Summaries.LoadAll(all)
}

var afterAll = history.Cursor{Batch: math.MaxUint64}

func dataBytes(items []history.Item) (n int64) {
	for _, it := range items {
		n += int64(len(it.Data))
	}
	return n
}

// refilling is what the buffers get back at a start.
type refilling struct {
	k *sink
	// found has the entries, the newest first. One without a fleet stands for a loss.
	found []refilled
	// partial has the fleets of which the buffers cannot tell what was left out.
	partial map[*hub.Fleet]bool
}

type refilled struct {
	fleet *hub.Fleet
	entry *stream.Entry
}

// refill gives the buffers the events that they held when the log ended with a batch. It
// reads only those, and leaves the summaries alone (R1609).
func (k *sink) refill(ctx context.Context, upTo uint64) error {
	r := refilling{k: k, partial: map[*hub.Fleet]bool{}}
	var wants []*history.Want
	for _, f := range k.s.hub.All() {
		wants = append(wants, r.wantsOf(k.fleet(f.Name))...)
	}
	if err := k.j.Gather(ctx, upTo, wants, r.noteLoss); err != nil {
		return err
	}
	for f := range r.partial {
		f.Buffers.NoteLoss(k.s.hub.Events.Next())
	}
	defer k.s.Ring()
	for _, next := range slices.Backward(r.found) {
		if next.fleet == nil {
			k.noteLoss()
			continue
		}
		for !k.s.rebuffer(next.fleet, next.entry) {
			if !k.awaitRoom(ctx) {
				return ctx.Err()
			}
		}
	}
	return nil
}

func (r *refilling) noteLoss() { r.found = append(r.found, refilled{}) }

// wantsOf asks for the latest sessions of a fleet. Each gets one event more than it can
// keep, and those that were evicted get their last, so that the buffers know what they lack.
func (r *refilling) wantsOf(f *hub.Fleet) (wants []*history.Want) {
	var writes []summary.LastWrite
	forgotten, _ := f.Summaries.Each(new(aep.Filter), false, func(w summary.LastWrite) { writes = append(writes, w) })
	slices.SortFunc(writes, func(a, b summary.LastWrite) int { return b.At.Compare(a.At) })
	bounds := f.Buffers.Config()
	most := (1 + rememberedSessions) * bounds.Sessions
	if len(writes) > most || f.Summaries.HasArchived() || forgotten > 0 {
		r.partial[f] = true
	}
	room := cmp.Or(bounds.Bytes, math.MaxInt64)
	for i, w := range writes[:min(len(writes), most)] {
		extent, _ := f.Summaries.ExtentOf(w.Session)
		want := &history.Want{Fleet: f.Name, Session: w.Session, Ranges: extent.Ranges}
		left := bounds.EventsPerSession + 1
		if i >= bounds.Sessions {
			left = 1
			want.Ranges = onlyBatch(w.At.Batch)
		}
		want.Take = func(record *history.Record) bool {
			if room < 0 {
				r.partial[f] = true
				return false
			}
			room -= r.take(f, record)
			left--
			return left > 0
		}
		wants = append(wants, want)
	}
	return wants
}

func onlyBatch(batch uint64) history.Ranges {
	return func(upTo uint64) (low, high uint64) {
		if upTo < batch {
			return 1, 0
		}
		return batch, batch
	}
}

// take keeps a record, and returns the size of its entry.
func (r *refilling) take(f *hub.Fleet, record *history.Record) int64 {
	ev, err := entry.ParseRecord(&r.k.scanner, record)
	if err != nil {
		r.k.logSkipped(record, err)
		r.noteLoss()
		return 0
	}
	e := f.Key.StoredEntry(ev, record.After)
	r.found = append(r.found, refilled{f, e})
	return int64(e.SizeBytes)
}

// rebuffer is Ingest for an event that the summaries and the ids already have.
func (s *Store) rebuffer(f *hub.Fleet, e *stream.Entry) bool {
	key := entry.DedupeKey(entry.EventOf(e))
	if summary.OriginOf(e.Session).CountsByID() && f.Buffers.Holds(e.Session, key) { // R1229
		return true
	}
	if !s.reserve(int64(e.SizeBytes)) {
		return false
	}
	defer s.reserved.Add(-int64(e.SizeBytes))
	f.Buffers.Insert(e, key)
	return true
}
