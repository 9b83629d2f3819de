package usage

import (
	"bytes"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// A day's item has its fleet and its date as key. The extent's has neither.
var extentKey = history.ItemKey{Kind: history.ItemUsage}

// extent says what the stored days cover.
type extent struct {
	since   int64
	through uint64
	fleets  []fleetSince
}

type fleetSince struct {
	name  string
	since int64
}

// describe is the stored format.
func (x *extent) describe(c *fields.Codec) {
	fields.Number(c, &x.since)
	fields.Number(c, &x.through)
	fields.List(c, &x.fleets, func(c *fields.Codec, f *fleetSince) {
		fields.Text(c, &f.name)
		fields.Number(c, &f.since)
	})
}

func keyOf(fleet string, date Day) history.ItemKey {
	return history.ItemKey{Kind: history.ItemUsage, Fleet: fleet, Name: date.String()}
}

// KeysOf returns the keys of a fleet's days from one time to another, in Unix milliseconds.
// It leaves out those that are not kept.
func (s *Books) KeysOf(fleet string, from, to int64) (keys []history.ItemKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for date := max(DayOf(from), s.first); date <= DayOf(to) && len(keys) < s.days; date++ {
		keys = append(keys, keyOf(fleet, date))
	}
	return keys
}

// Loaded says what a checkpoint's items lack.
type Loaded struct {
	NoExtent bool // the checkpoint was written without totals, or that item is damaged
	Damaged  int  // items that could not be read
}

// Load takes those of a checkpoint's items that are newer than what the books have. last
// is the log's last batch.
func (s *Books) Load(items []history.Item, last uint64) (loaded Loaded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	loaded.NoExtent = true
	for _, it := range items {
		intact := true
		if it.ItemKey == extentKey {
			intact = s.loadExtentLocked(it.Data, last)
			loaded.NoExtent = !intact
		} else if date, ok := ParseDay(it.Name); ok && it.Kind == history.ItemUsage {
			intact = s.ofLocked(it.Fleet).load(date, it.Data, false)
		}
		if !intact {
			loaded.Damaged++
		}
	}
	s.due = s.due || s.stored && !s.AreKept() || loaded.Damaged > 0
	s.expireLocked()
	return loaded
}

func (s *Books) loadExtentLocked(data []byte, last uint64) (intact bool) {
	s.stored = true
	var x extent
	if fields.Read(data, history.CheckpointVersion, x.describe) != nil {
		return false
	}
	if s.since != 0 && x.through <= s.through {
		return true
	}
	s.since, s.through = x.since, min(x.through, last)
	for _, f := range x.fleets {
		b := s.ofLocked(f.name)
		b.mu.Lock()
		b.since = max(b.since, f.since)
		b.mu.Unlock()
	}
	return true
}

// Adopt takes a day that a relay further on in the log has saved. It may end with the same
// event as the books' own, and still have more: events that were erased since.
func (s *Books) Adopt(it history.Item) {
	date, ok := ParseDay(it.Name)
	if !ok || it.Data == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	intact := s.ofLocked(it.Fleet).load(date, it.Data, true)
	s.due = s.due || !intact
}

func (b *Book) load(date Day, data []byte, winsTie bool) (intact bool) {
	s, err := unpack(data)
	b.mu.Lock()
	defer b.mu.Unlock()
	held := b.days[date]
	switch {
	case err != nil:
		b.unsaved[date] = struct{}{}
		if held == nil {
			b.damaged[date] = struct{}{}
		}
	case held == nil || !held.written.covers(s.written) || winsTie && held.written == s.written:
		if held == b.current {
			b.current = nil
		}
		b.days[date] = &day{written: s.written, packed: data}
	case held.written != s.written:
		b.unsaved[date] = struct{}{}
	}
	return err == nil
}

// Recounted says that the log has been read for the days whose items were damaged.
func (s *Books) Recounted() {
	s.eachBook(func(b *Book) { clear(b.damaged) })
}

// eachBook calls visit with each book's mutex held.
func (s *Books) eachBook(visit func(*Book)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.byFleet {
		b.mu.Lock()
		visit(b)
		b.mu.Unlock()
	}
}

// Items returns the extent, and the days that have changed since they were saved, or all.
// An item that must go has no Data.
func (s *Books) Items(whole bool) (items []history.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := extent{since: s.since, through: s.through}
	for _, fleet := range slices.Sorted(maps.Keys(s.byFleet)) {
		b := s.byFleet[fleet]
		b.mu.Lock()
		items = b.appendItemsLocked(items, fleet, whole)
		if b.since > s.since {
			x.fleets = append(x.fleets, fleetSince{fleet, b.since})
		}
		b.mu.Unlock()
	}
	if s.AreKept() {
		return append(items, history.Item{ItemKey: extentKey, Data: fields.Write(history.CheckpointVersion, x.describe)})
	}
	if s.stored {
		return append(items, history.Item{ItemKey: extentKey})
	}
	return items
}

func (b *Book) appendItemsLocked(items []history.Item, fleet string, whole bool) []history.Item {
	dates := maps.Keys(b.unsaved)
	if whole {
		dates = maps.Keys(b.days)
	}
	for date := range dates {
		it := history.Item{ItemKey: keyOf(fleet, date)}
		if d := b.days[date]; d != nil {
			it.Data = d.pack()
		}
		items = append(items, it)
	}
	return items
}

// Saved notes that an item is stored. Its day stays unsaved if it has changed since.
func (s *Books) Saved(it history.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if it.ItemKey == extentKey {
		s.stored = it.Data != nil
		return
	}
	date, _ := ParseDay(it.Name)
	b := s.ofLocked(it.Fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	if d := b.days[date]; d == nil && it.Data == nil || d != nil && d.packed != nil && bytes.Equal(d.packed, it.Data) {
		delete(b.unsaved, date)
	}
}

// Discard forgets what is unsaved.
func (s *Books) Discard() {
	s.eachBook(func(b *Book) { clear(b.unsaved) })
}

// TakeDue reports, once, that the checkpoint has items that must go or be replaced.
func (s *Books) TakeDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := s.due
	s.due = false
	return due
}
