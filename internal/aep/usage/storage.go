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

// This file converts between the totals in memory and the items of a checkpoint. The caller reads
// and stores the items. The keys of all but the extent name their fleet. The extent says which
// events the totals cover. A day is stored in a short form (outline) and in full (pages). A
// receipt records what was counted of one session.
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

// storedDay is a day's totals in both encodings, short (outline) and full (pages), as this relay
// last loaded or saved them. A save compares the day with it to find what has changed. Unchanged
// parts share their bytes with the day in memory.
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

// copies decodes a day's two stored forms, full (pages) and short (outline). It returns the
// distinct copies of the day that they hold, and how many of the forms are damaged. Normally the
// forms agree, and give one copy. If they differ, as when release 1.1.0 has added to the outline,
// each gives a copy of its own.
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

// Loaded says what the totals lack after stored items have been merged into them.
type Loaded struct {
	NoExtent bool // the checkpoint was written without totals, or that item is damaged
	Damaged  int  // items that could not be read
	Behind   bool // a day lacks events that the checkpoint's summaries have
}

// NeedsRecount reports whether the history may have usage that a start from the checkpoint misses.
func (l Loaded) NeedsRecount() bool { return l.NoExtent || l.Damaged > 0 || l.Behind }

// Load merges a checkpoint's items into the totals in memory, at the start of a recovery and
// before the history is replayed. last is the history's last batch.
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

// NamesSince returns a range of item names with which to query a history.Catalog. The range
// covers all pages of receipts (records of what was counted of each session), and the days from
// that of millis (in Unix milliseconds) on.
func NamesSince(millis int64) (first, before string) {
	return DayOf(millis).String(), receiptsName + "0" // a date sorts before a letter, and "/" before "0"
}

// Adopt merges the daily totals and the receipts (per-session records that detect resent events)
// saved by another relay that is further ahead in the history. Its copy of a day may end with the
// same event as this relay's and still have more, if a deletion erased events before this relay
// read them.
//
// items must include the totals of each day with events that this relay has yet to read. The
// adopted receipts have already seen those events and will not check them for resends again, so the
// daily totals must already include them too.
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

// loadDayLocked merges a day's stored totals into memory, and notes that the next save must check
// whether the result differs from what is stored. It reports how many of the day's two stored forms
// (short and full) are damaged, and whether the result may lack events.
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

// noteDamagedLocked records that a day lacks events, which the replay of the history may still
// supply.
func (s *NodeTotals) noteDamagedLocked(key dayKey) {
	b := s.ofLocked(key.fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.damaged[key.date] = struct{}{}
}

// noteLackLocked records that a day lacks events for good, so that its fleet's totals are
// complete only from the end of that day, or from now.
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
	// A running relay that recovers again already knows up to which batch its totals reach. Taking
	// an older value from the checkpoint would make it report the batches in between as lost,
	// although it has counted them.
	if s.since == 0 || x.through > s.through {
		s.continueFromLocked(&x, last)
	}
	return true
}

// Recounted records that the history has been replayed for the days that lacked events, so they no
// longer count as damaged.
func (s *NodeTotals) Recounted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eachFleetLocked(func(_ string, b *FleetTotals) { clear(b.damaged) })
}

// Items returns the items to save in a checkpoint: the extent (which events the totals cover),
// and the days' short forms (outlines) and full forms (pages) that have changed since they were
// saved, or all of them if whole is set. An item without Data is to be removed. Pages are left
// out if a cluster's bucket keeps them.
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

// unsavedLocked returns the items of one fleet's days that differ from the checkpoint. The
// caller holds both s.mu and b.mu.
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

// differs compares two items' data. Unlike bytes.Equal, it distinguishes nil (a missing item)
// from empty (a damaged one).
func differs(a, b []byte) bool { return (a == nil) != (b == nil) || !bytes.Equal(a, b) }

// ReceiptKeys returns the keys of the pages of receipts that have changed since they were saved, or
// of all pages if whole is set. A receipt records what the totals have counted of one session. A
// save writes these pages once, before the session summaries. Writing them again with each group of
// summaries that it writes, as it does the daily totals, would cost a busy fleet a megabyte each
// time. There are no keys if a cluster's bucket keeps the receipts.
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

// TakeDue reports whether a save is due because stored items must be removed or replaced, and
// clears that flag.
func (s *NodeTotals) TakeDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := s.due
	s.due = false
	return due
}
