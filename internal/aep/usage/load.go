package usage

import (
	"bytes"
	"iter"
	"maps"
	"math"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// Incoming collects stored items, in any order, for one call of Load or Adopt. The totals do not
// change before that call, so a read that fails halfway leaves no half of a day in them.
//
// It takes little more memory than the totals will (R4480). It holds a day in the form in which
// the totals keep it, and drops the bytes that they already have or will not keep.
type Incoming struct {
	totals  *NodeTotals
	first   Day
	extent  []byte
	byFleet map[string]*incomingFleet
}

type incomingFleet struct {
	held     *FleetTotals // nil if memory has none
	days     map[Day]*storedDay
	receipts map[int][]byte
}

// Collect returns an Incoming that has the totals among items.
func (s *NodeTotals) Collect(items ...history.Item) *Incoming {
	in := &Incoming{totals: s, first: s.FirstDay(), byFleet: map[string]*incomingFleet{}}
	for _, it := range items {
		in.Add(it)
	}
	return in
}

// Add takes an item, and ignores it unless it belongs to the totals.
func (in *Incoming) Add(it history.Item) {
	if !it.Kind.IsUsage() || it.Data == nil {
		return
	}
	if it.ItemKey == extentKey {
		in.extent = it.Data
		return
	}
	f := in.byFleet[it.Fleet]
	if f == nil {
		f = &incomingFleet{held: in.totals.find(it.Fleet), days: map[Day]*storedDay{}, receipts: map[int][]byte{}}
		in.byFleet[it.Fleet] = f
	}
	date, number, isOfDay := parseDayKey(it.ItemKey)
	if !isOfDay {
		if of, number, ok := parsePageKey(it.ItemKey); ok && of == receiptsName {
			f.receipts[number] = it.Data
		}
		return
	}
	if date < in.first {
		it.Data = []byte{} // a save needs only the key to remove it
	} else if f.held != nil {
		f.held.mu.Lock()
		it.Data = f.held.internLocked(date, number, it.Data)
		f.held.mu.Unlock()
	}
	if f.days[date] == nil {
		f.days[date] = new(storedDay)
	}
	f.days[date].set(number, it.Data)
}

// Fleets returns the names of the fleets that have items.
func (in *Incoming) Fleets() iter.Seq[string] { return maps.Keys(in.byFleet) }

// internLocked returns the fleet's own copy of a day's outline or page if it has an equal one,
// and otherwise data. number is from parseDayKey.
func (b *FleetTotals) internLocked(date Day, number int, data []byte) []byte {
	if own := b.days[date].encoded().get(number); own != nil && bytes.Equal(own, data) {
		return own
	}
	if own := b.stored[date].get(number); own != nil && bytes.Equal(own, data) {
		return own
	}
	return data
}

// encoded returns the encodings that the day has now, borrowed until it changes.
func (d *day) encoded() *storedDay {
	if d == nil {
		return nil
	}
	return &storedDay{d.outline, d.pages}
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
func (s *NodeTotals) Load(in *Incoming, last uint64) (loaded Loaded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	loaded = s.mergeIncomingLocked(in, s.noteDamagedLocked)
	loaded.NoExtent = in.extent == nil
	if in.extent != nil && !s.loadExtentLocked(in.extent, last) {
		loaded.NoExtent = true
		loaded.Damaged++
	}
	mustErase := s.stored && !s.AreKept()
	s.due = s.due || mustErase || loaded.Damaged > 0
	return loaded
}

// NamesSince returns a range of item names with which to query a history.Catalog. The range
// covers all pages of receipts, and the days from that of millis (in Unix milliseconds) on.
func NamesSince(millis int64) (first, before string) {
	return DayOf(millis).String(), receiptsName + "0" // a date sorts before a letter, and "/" before "0"
}

// Adopt merges the daily totals and the receipts saved by another relay that is further ahead
// in the history. Its copy of a day may end with the same event as this relay's and still have
// more, if a deletion erased events before this relay read them.
//
// in must include the totals of each day with events that this relay has yet to read. The
// adopted receipts have already seen those events and will not check them for resends again, so the
// daily totals must already include them too.
func (s *NodeTotals) Adopt(in *Incoming) {
	s.mu.Lock()
	defer s.mu.Unlock()
	loaded := s.mergeIncomingLocked(in, s.noteLackLocked)
	s.due = s.due || loaded.Damaged > 0
}

type dayKey struct {
	fleet string
	date  Day
}

// mergeIncomingLocked merges the days and receipts of in, which it empties as it goes. It calls
// noteLack for each day that may lack events.
func (s *NodeTotals) mergeIncomingLocked(in *Incoming, noteLack func(dayKey)) (loaded Loaded) {
	for fleet, f := range in.byFleet {
		b := s.ofLocked(fleet)
		for date, stored := range f.days {
			damaged, lacksEvents := s.loadDayLocked(b, date, stored)
			loaded.Damaged += damaged
			if lacksEvents {
				loaded.Behind = true
				noteLack(dayKey{fleet, date})
			}
		}
		for number, data := range f.receipts {
			b.loadReceipts(number, data)
		}
		b.settle()
		delete(in.byFleet, fleet)
	}
	return loaded
}

// loadDayLocked merges a day's stored totals into memory, and notes whether the next save must
// compare the result with what is stored. It reports how many of the day's two stored forms
// (short and full) are damaged, and whether the result may lack events.
func (s *NodeTotals) loadDayLocked(b *FleetTotals, date Day, stored *storedDay) (damaged int, lacksEvents bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.days[date] != nil && stored.equal(b.stored[date]) { // it was loaded or saved here
		return 0, false
	}
	b.stored[date] = stored
	b.unsaved[date] = struct{}{}
	if date < b.first {
		s.due = true
		return 0, false
	}
	copies, damaged := stored.copies()
	for _, d := range copies {
		lacksEvents = b.mergeLocked(date, d, s.through) || lacksEvents
	}
	d := b.days[date]
	// Beside a bucket, a save may have to remove even the pages that are up to date.
	if !s.hasBucket && d != nil && d.outline != nil && d.open == nil && stored.equal(d.encoded()) {
		delete(b.unsaved, date)
	}
	return damaged, lacksEvents || d == nil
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

func (b *FleetTotals) loadReceipts(number int, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	page, hash := b.receipts.page(number), xxhash.Sum64(data)
	if hash == page.loaded { // a relay may read the same page again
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
