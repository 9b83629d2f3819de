package usage

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file keeps the books in step with a checkpoint. It makes and takes items; the caller
// stores them. All but the extent have their fleet in the key.
//
//	Kind        Name           Holds
//	ItemUsage   (none)         the extent
//	ItemUsage   2026-01-31     a day's outline
//	ItemTotals  2026-01-31/0   a page of that day
//	ItemTotals  receipts/0     a page of receipts

var extentKey = history.ItemKey{Kind: history.ItemUsage}

const receiptsName = "receipts"

func outlineKey(fleet string, date Day) history.ItemKey {
	return history.ItemKey{Kind: history.ItemUsage, Fleet: fleet, Name: date.String()}
}

func pageKey(fleet, of string, number int) history.ItemKey {
	return history.ItemKey{Kind: history.ItemTotals, Fleet: fleet, Name: of + "/" + strconv.Itoa(number)}
}

// parsePageKey reverses pageKey.
func parsePageKey(key history.ItemKey) (of string, number int, ok bool) {
	of, digits, _ := strings.Cut(key.Name, "/")
	number, err := strconv.Atoi(digits)
	most := fullBounds.lines / pageLines // the lines of the overflow may begin one more
	if of == receiptsName {
		most = receiptPages - 1
	}
	return of, number, key.Kind == history.ItemTotals && err == nil && 0 <= number && number <= most
}

// parseDayKey reads the key of an outline, whose number is -1, or of a day's page.
func parseDayKey(key history.ItemKey) (date Day, number int, ok bool) {
	name, number, ok := parsePageKey(key)
	if key.Kind == history.ItemUsage {
		name, number = key.Name, -1
	} else if !ok {
		return 0, 0, false
	}
	date, ok = ParseDay(name)
	return date, number, ok
}

// storedDay is what the checkpoint has of a day, as far as this relay knows. It shares the
// day's bytes unless that has changed since.
type storedDay struct {
	outline []byte
	pages   map[int][]byte
}

// set notes an item's data, which is nil if it is erased. number is from parseDayKey.
func (s *storedDay) set(number int, data []byte) {
	switch {
	case number < 0:
		s.outline = data
	case data == nil:
		delete(s.pages, number)
	case s.pages == nil:
		s.pages = map[int][]byte{number: data}
	default:
		s.pages[number] = data
	}
}

func (s *storedDay) equal(other *storedDay) bool {
	return other != nil && bytes.Equal(s.outline, other.outline) && maps.EqualFunc(s.pages, other.pages, bytes.Equal)
}

// copies returns the day as its pages and its outline have it, and how many of these two are
// damaged. They are one copy unless version 1.1.0 has changed the outline.
func (s *storedDay) copies() (copies []*day, damaged int) {
	var paged *day
	if len(s.pages) > 0 {
		pages := make([][]byte, len(s.pages))
		for number := range pages {
			pages[number] = s.pages[number] // a missing one cannot be read
		}
		var err error
		paged, err = dayOfPages(pages)
		if err != nil {
			damaged++
		} else {
			copies = append(copies, paged)
		}
	}
	if s.outline == nil {
		return copies, damaged
	}
	outlined, err := dayOfOutline(s.outline)
	switch {
	case err != nil:
		damaged++
	case paged != nil && paged.written == outlined.written && paged.version == outlined.version:
		paged.outline = s.outline
	default:
		copies = append(copies, outlined)
	}
	return copies, damaged
}

// Loaded says what the books lack after they have taken stored items.
type Loaded struct {
	NoExtent bool // the checkpoint was written without totals, or that item is damaged
	Damaged  int  // items that could not be read
	Behind   bool // a day lacks events that the checkpoint's summaries have
}

// NeedsRecount reports whether the log may have usage that a start from the checkpoint misses.
func (l Loaded) NeedsRecount() bool { return l.NoExtent || l.Damaged > 0 || l.Behind }

// Load takes what a checkpoint's items know better than the books, before the log is read
// back. last is the log's last batch.
func (s *NodeTotals) Load(items []history.Item, last uint64) (loaded Loaded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, stored := range groupByDay(items) {
		damaged, lacksEvents := s.loadDayLocked(key, stored)
		loaded.Damaged += damaged
		loaded.Behind = loaded.Behind || lacksEvents
		if lacksEvents {
			s.noteDamagedLocked(key)
		}
	}
	s.loadReceiptsLocked(items)
	loaded.NoExtent = true
	for _, it := range items {
		if it.ItemKey != extentKey {
			continue
		}
		loaded.NoExtent = !s.loadExtentLocked(it.Data, last)
		if loaded.NoExtent {
			loaded.Damaged++
		}
	}
	mustErase := s.stored && !s.AreKept()
	s.due = s.due || mustErase || loaded.Damaged > 0
	return loaded
}

// NamesSince returns, for history.Catalog, the range of the names that the receipts have, and
// the days from a time on. That is in Unix milliseconds.
func NamesSince(millis int64) (first, before string) {
	return DayOf(millis).String(), receiptsName + "0" // a date sorts before a letter, and "/" before "0"
}

// Adopt takes the days and the receipts that a relay further on in the log has saved. A day may
// end with the same event as the books' own, and still have more: events that were erased since.
// items must have each day with events that the books have yet to be given, because a receipt
// that is ahead no longer corrects those.
func (s *NodeTotals) Adopt(items []history.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, stored := range groupByDay(items) {
		damaged, lacksEvents := s.loadDayLocked(key, stored)
		s.due = s.due || damaged > 0
		if lacksEvents {
			s.noteLackLocked(key)
		}
	}
	s.loadReceiptsLocked(items)
}

type dayKey struct {
	fleet string
	date  Day
}

func groupByDay(items []history.Item) map[dayKey]*storedDay {
	days := map[dayKey]*storedDay{}
	for _, it := range items {
		date, number, ok := parseDayKey(it.ItemKey)
		if !ok || it.Data == nil {
			continue
		}
		key := dayKey{it.Fleet, date}
		if days[key] == nil {
			days[key] = new(storedDay)
		}
		days[key].set(number, it.Data)
	}
	return days
}

// loadDayLocked merges a stored day, and notes that the next save must compare it. It reports
// how many of its forms are damaged, and whether the result may lack events.
func (s *NodeTotals) loadDayLocked(key dayKey, stored *storedDay) (damaged int, lacksEvents bool) {
	b := s.ofLocked(key.fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.days[key.date] != nil && stored.equal(b.stored[key.date]) { // it was loaded or saved here
		return 0, false
	}
	b.stored[key.date] = stored
	b.unsaved[key.date] = struct{}{}
	if key.date < b.first {
		s.due = true
		return 0, false
	}
	copies, damaged := stored.copies()
	for _, d := range copies {
		lacksEvents = b.mergeLocked(key.date, d, s.through) || lacksEvents
	}
	return damaged, lacksEvents || b.days[key.date] == nil
}

// noteDamagedLocked says that a day lacks events, unless the read-back finds them.
func (s *NodeTotals) noteDamagedLocked(key dayKey) {
	b := s.ofLocked(key.fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.damaged[key.date] = struct{}{}
}

// noteLackLocked says that a day lacks events which no read-back will bring.
func (s *NodeTotals) noteLackLocked(key dayKey) {
	b := s.ofLocked(key.fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.since = max(b.since, min(time.Now().UnixMilli(), (key.date+1).millis()))
	s.lost = max(s.lost, s.through)
}

func (s *NodeTotals) loadReceiptsLocked(items []history.Item) {
	for _, it := range items {
		if of, number, ok := parsePageKey(it.ItemKey); ok && of == receiptsName {
			s.ofLocked(it.Fleet).loadReceipts(number, it.Data)
		}
	}
}

func (b *FleetTotals) loadReceipts(number int, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	page, hash := b.receipts.page(number), xxhash.Sum64(data)
	if hash == page.loaded { // a start reads the totals twice
		return
	}
	page.loaded = hash
	if !b.receipts.merge(number, data, math.MaxUint64) {
		page.changes++
	}
}

func (s *NodeTotals) loadExtentLocked(data []byte, last uint64) (intact bool) {
	s.stored = true
	var x extent
	if fields.Read(data, history.CheckpointVersion, x.describe) != nil {
		return false
	}
	// A relay that reads back again has its own extent. An older one would make it report
	// the batches in between as lost, although it has counted them.
	if s.since == 0 || x.through > s.through {
		s.continueFromLocked(&x, last)
	}
	return true
}

// Recounted says that the log has been read for the days that lacked events.
func (s *NodeTotals) Recounted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eachFleetLocked(func(_ string, b *FleetTotals) { clear(b.damaged) })
}

// Items returns the extent, and the outlines and pages that have changed since they were
// saved, or all. An item that must go has no Data. Pages that a bucket keeps are left out.
func (s *NodeTotals) Items(whole bool) (items []history.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eachFleetLocked(func(fleet string, b *FleetTotals) {
		if whole {
			clear(b.stored)
			for date := range b.days {
				b.unsaved[date] = struct{}{}
			}
		}
		items = append(items, s.unsavedLocked(fleet, b)...)
	})
	if s.AreKept() {
		x := s.extentLocked()
		return append(items, history.Item{ItemKey: extentKey, Data: fields.Write(history.CheckpointVersion, x.describe)})
	}
	if s.stored {
		return append(items, history.Item{ItemKey: extentKey})
	}
	return items
}

// FleetItems returns the changed outlines and pages of one fleet. It leaves out the extent,
// which speaks for all fleets.
func (s *NodeTotals) FleetItems(fleet string) []history.Item {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.byFleet[fleet]
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return s.unsavedLocked(fleet, b)
}

// unsavedLocked needs both locks.
func (s *NodeTotals) unsavedLocked(fleet string, b *FleetTotals) (items []history.Item) {
	for date := range b.unsaved {
		changed := b.changesLocked(fleet, date, !s.hasBucket || s.keepsPages)
		if len(changed) == 0 {
			delete(b.unsaved, date)
		}
		items = append(items, changed...)
	}
	return items
}

// changesLocked returns the items in which a day differs from what is stored.
func (b *FleetTotals) changesLocked(fleet string, date Day, withPages bool) (items []history.Item) {
	stored := b.stored[date]
	if stored == nil {
		stored = new(storedDay)
	}
	var current day // without any data if it has expired
	if d := b.days[date]; d != nil {
		b.resized = true
		current.outline = d.packedOutline()
		if withPages {
			current.pages = d.packed().pages
		}
	}
	if differs(current.outline, stored.outline) {
		items = append(items, history.Item{ItemKey: outlineKey(fleet, date), Data: current.outline})
	}
	for number, data := range current.pages {
		if differs(data, stored.pages[number]) {
			items = append(items, history.Item{ItemKey: pageKey(fleet, date.String(), number), Data: data})
		}
	}
	for _, number := range slices.Sorted(maps.Keys(stored.pages)) {
		if number >= len(current.pages) {
			items = append(items, history.Item{ItemKey: pageKey(fleet, date.String(), number)})
		}
	}
	return items
}

// differs tells nil, a missing item, from an empty one, which is damaged.
func differs(a, b []byte) bool { return (a == nil) != (b == nil) || !bytes.Equal(a, b) }

// ReceiptKeys returns the keys of the pages of receipts that have changed since they were
// saved, or of all. They are saved before the summaries but, unlike days, not again with each
// part, which would cost a busy fleet a megabyte each time. A bucket keeps them too.
func (s *NodeTotals) ReceiptKeys(whole bool) (keys []history.ItemKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasBucket && !s.keepsPages {
		return nil
	}
	s.eachFleetLocked(func(fleet string, b *FleetTotals) {
		for number, p := range b.receipts.pages {
			if whole || p.saved != p.changes {
				keys = append(keys, pageKey(fleet, receiptsName, number))
			}
		}
	})
	return keys
}

// ReceiptItem returns the item for one of the ReceiptKeys.
func (s *NodeTotals) ReceiptItem(key history.ItemKey) history.Item {
	_, number, _ := parsePageKey(key)
	b := s.find(key.Fleet)
	if b == nil { // it has just been erased
		return history.Item{ItemKey: key}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.receipts.page(number)
	return history.Item{ItemKey: key, Data: p.pack(), At: history.Cursor{Index: p.changes}}
}

// Saved notes that an item is stored. The next save finds out what has changed since.
func (s *NodeTotals) Saved(it history.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if it.ItemKey == extentKey {
		s.stored = it.Data != nil
		return
	}
	b := s.ofLocked(it.Fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	date, number, isOfDay := parseDayKey(it.ItemKey)
	if !isOfDay {
		_, number, _ = parsePageKey(it.ItemKey)
		b.receipts.page(number).saved = it.At.Index
		return
	}
	stored := b.stored[date]
	if stored == nil {
		stored = new(storedDay)
		b.stored[date] = stored
	}
	stored.set(number, it.Data)
	if stored.outline == nil && len(stored.pages) == 0 {
		delete(b.stored, date)
	}
}

// Discard forgets what is unsaved, because the next save is whole.
func (s *NodeTotals) Discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eachFleetLocked(func(_ string, b *FleetTotals) {
		clear(b.unsaved)
		clear(b.stored)
	})
}

// TakeDue reports, once, that the checkpoint has items that must go or be replaced.
func (s *NodeTotals) TakeDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := s.due
	s.due = false
	return due
}
