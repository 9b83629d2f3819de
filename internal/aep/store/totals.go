package store

import (
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// This file keeps the totals of usage in step with the history (R2304 to R2306).

// Keep implements history.Deriver.
func (k *sink) Keep(items []history.Item) { k.lasting = items }

// Lasting implements history.Deriver.
func (k *sink) Lasting(whole bool) []history.Item {
	k.s.hub.Usage.Advance(k.j.Stats().Applied)
	return k.s.hub.Usage.Items(whole)
}

// reopenTotals begins a read-back. Totals of the same log stay, because it may no longer
// have their events. It precedes any other change to the sink.
func (k *sink) reopenTotals(log history.State) {
	books, read := k.s.hub.Usage, k.s.applied.place.Batch
	if log.Boot == k.state.Boot && read <= log.Last {
		books.Advance(read)
	} else {
		books.Clear()
	}
	loaded := k.LoadUsage(k.lasting, log.Last)
	k.lasting, k.hasRecord = nil, false
	k.adopted = map[string]uint64{}
	k.lacksTotals = books.AreKept() && (loaded.NoExtent || loaded.Damaged > 0)
	if loaded.Damaged > 0 {
		k.s.hub.Log.Warn("some totals of usage are damaged; counting them again from the history", "items", loaded.Damaged)
	}
	start := sync.OnceValue(k.startOfLog)
	books.Begin(start)
	if lost := log.Drops.Common(log.First); lost > 0 {
		books.NoteLoss("", lost, start)
	}
	if log.Drops != nil {
		k.noteDroppedTotals(log.Drops.Fleets)
	}
}

func (k *sink) noteDroppedTotals(fleets map[string]history.Drop) {
	for name, drop := range fleets {
		k.s.hub.Usage.NoteLoss(name, drop.Batch, func() int64 { return drop.Millis })
	}
}

// checkErased precedes a deletion.
func (k *sink) checkErased(f *hub.Fleet, marker *history.Record) {
	err := k.adoptErased(f, marker.After.Batch)
	if err != nil || k.s.restoring.Load() && !f.Knows(marker.Session) && !f.Summaries.HasArchived() {
		k.s.hub.NoteErased(f.Name, marker.After)
	}
}

// adoptErased takes the totals of another relay that has saved beyond a deletion. That one
// may have erased the session's events before this one has read them.
func (k *sink) adoptErased(f *hub.Fleet, deletion uint64) error {
	archive := k.s.archive.Load()
	if archive == nil || deletion <= k.adopted[f.Name] {
		return nil
	}
	mark, err := (*archive).Get(history.ItemKey{Kind: history.ItemMark})
	if err != nil || mark.At.Batch < deletion {
		return err
	}
	if err := k.s.adoptTotals(*archive, f, 0, time.Now().UnixMilli()); err != nil {
		return err
	}
	k.adopted[f.Name] = mark.At.Batch
	return nil
}

// startOfLog returns when the oldest record was stored, or 0.
func (k *sink) startOfLog() (millis int64) {
	_ = k.j.Scan(func(r *history.Record) bool { // without it, the totals only promise less
		millis = r.After.Time
		return false
	})
	return millis
}

// recount fills the totals from the whole log, where the checkpoint's summaries would
// hide its events.
func (k *sink) recount() error {
	k.s.hub.Log.Info("counting the totals of usage from the history")
	r := k.s.hub.NewRecount()
	return k.j.Scan(func(record *history.Record) bool {
		if record.Kind == history.KindDelete {
			r.Delete(record.Fleet, record.Session, record.After)
		} else if ev, err := entry.ParseRecord(&k.scanner, record); err == nil {
			r.Add(record.Fleet, ev, record.After, record.Stamp)
		}
		return true
	})
}

// recallWithTwin is recall for an event. The session brings its twin, so that what both
// report counts once.
func (s *Store) recallWithTwin(f *hub.Fleet, ev *aep.Event) {
	if !f.Summaries.MayLackPair(ev) {
		return
	}
	summary.RecallPair(ev.Session(), func(name string) bool {
		s.recall(f, name)
		_, exists := f.Summaries.ExtentOf(name)
		return exists
	})
}

// recallTotals precedes the loading of a summary. If another relay has saved that with
// events that this one has yet to read, the totals need them from there too (USAGE-1).
func (s *Store) recallTotals(f *hub.Fleet, it history.Item) error {
	archive, applied := s.archive.Load(), s.applied.place
	if archive == nil || summary.PlaceOf(it.At).Compare(summary.PlaceOf(applied)) <= 0 {
		return nil
	}
	return s.adoptTotals(*archive, f, applied.Time, it.Millis)
}

// adoptTotals takes a fleet's saved days from one time to another, in Unix milliseconds.
func (s *Store) adoptTotals(archive history.Archive, f *hub.Fleet, from, to int64) error {
	for _, key := range s.hub.Usage.KeysOf(f.Name, from, to) {
		day, err := archive.Get(key)
		if err != nil {
			return err
		}
		s.hub.Usage.Adopt(day)
	}
	return nil
}
