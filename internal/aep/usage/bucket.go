package usage

import (
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file keeps the books in step with a cluster's bucket. Every node reads the bucket
// (Pull) before it writes to it (Push), and a write fails if another came between. So what a
// node writes includes what the bucket had, and no node needs to be the writer.
//
// The bucket cannot change two items at once, so a day is one item, with its outline and all
// its pages. Each item has the kind ItemTotals, and all but the extent have their fleet.
//
//	Name         Holds
//	(none)       the extent
//	2026-01-31   a day
//	receipts/0   a page of receipts

var sharedExtentKey = history.ItemKey{Kind: history.ItemTotals}

// lagMillis is how long after its storing an event may still be on its way to a node. A
// copy with a higher batch and an earlier time is from a log that has been replaced.
const lagMillis = 60_000

// Progress says how far a relay has read its log.
type Progress struct {
	Boot   string // names the log
	Batch  uint64 // all up to this one are counted
	Millis int64  // when the last record was stored, or 0
}

// sharedExtent is an extent that may outlive its log.
type sharedExtent struct {
	extent
	boot   string
	millis int64 // the days have all events up to this time
}

// describe is the stored format.
func (x *sharedExtent) describe(c *fields.Codec) {
	x.extent.describe(c)
	fields.Text(c, &x.boot)
	fields.Number(c, &x.millis)
}

// sharedDay is a day's item.
type sharedDay struct {
	outline []byte
	pages   [][]byte
}

// describe is the stored format.
func (d *sharedDay) describe(c *fields.Codec) {
	fields.Text(c, &d.outline)
	fields.List(c, &d.pages, fields.Text)
}

// sharing is what the books know of the bucket as a whole.
type sharing struct {
	extent    *sharedExtent // nil if it has none
	postponed map[history.ItemKey]pulledItem
	othersAct bool // another node has written since the Pull before the last
	knowsMore bool // this node has something that the others lack, not only later events
	// unfinished counts the Pulls in a row that brought items, but not the extent with which a Push ends.
	unfinished int
}

// maxUnfinished is the count at which a node stops relying on another that writes. That
// one's writes probably fail in part, as in a full bucket.
const maxUnfinished = 2

// UseBucket says whether a bucket keeps the pages and receipts. If not, the checkpoint does.
func (s *NodeTotals) UseBucket(has bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if has == s.hasBucket {
		return
	}
	s.hasBucket = has
	s.eachFleetLocked(func(_ string, b *FleetTotals) {
		b.recent = recentUpdates{isKept: has, dropped: TimedPlace{Millis: time.Now().UnixMilli()}}
		for date, d := range b.days {
			b.changedLocked(date, d)
		}
	})
}

// keepPages says whether the checkpoint keeps the pages and receipts although there is a
// bucket. Otherwise a full bucket would be worse than none (R3041).
func (s *NodeTotals) keepPages(keep bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if keep == s.keepsPages {
		return
	}
	s.keepsPages = keep
	s.eachFleetLocked(func(_ string, b *FleetTotals) {
		for date := range b.days {
			b.unsaved[date] = struct{}{}
		}
	})
}

// hasSavedPagesLocked reports whether the checkpoint has any day's pages.
func (s *NodeTotals) hasSavedPagesLocked() (has bool) {
	s.eachFleetLocked(func(_ string, b *FleetTotals) {
		for _, stored := range b.stored {
			has = has || len(stored.pages) > 0
		}
	})
	return has
}

// Pulled is the result of a Bucket's Read.
type Pulled struct {
	Items []history.Item
	Whole bool
}

// LoadBucket is Pull before the log is read back. It follows Load, and takes all copies at
// once, since the read-back skips the events that they have. last is the log's last batch.
func (s *NodeTotals) LoadBucket(p Pulled, boot string, last uint64) (loaded Loaded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepsPages = s.keepsPages || s.hasSavedPagesLocked() // until a Push has succeeded
	for _, it := range s.beginPullLocked(p) {
		key, lacksEvents := s.pullLocked(it, math.MaxUint64)
		if lacksEvents {
			loaded.Behind = true
			s.noteDamagedLocked(key)
		}
	}
	if x := s.sharing.extent; x != nil && x.boot == boot && x.through > s.through {
		s.continueFromLocked(&x.extent, last)
	}
	s.compareExtentsLocked(boot)
	return loaded
}

// Pull takes what the bucket knows better than the books.
func (s *NodeTotals) Pull(p Pulled, read Progress, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through = max(s.through, read.Batch)
	for _, it := range s.beginPullLocked(p) {
		// Two copies can be compared only at the same place. Ours gets there in a moment.
		if d := it.day; d != nil && d.written.Batch > s.through && now.UnixMilli()-d.written.Millis < lagMillis {
			s.sharing.postponed[it.ItemKey] = it
			continue
		}
		if key, lacksEvents := s.pullLocked(it, s.through); lacksEvents {
			s.noteLackLocked(key)
		}
	}
	if len(s.sharing.postponed) == 0 {
		s.compareExtentsLocked(read.Boot)
	}
	s.eachFleetLocked(func(_ string, b *FleetTotals) { b.recent.expire(now.UnixMilli()) })
}

// beginPullLocked returns the items to merge: the new ones, and those that were postponed.
func (s *NodeTotals) beginPullLocked(p Pulled) map[history.ItemKey]pulledItem {
	items := map[history.ItemKey]pulledItem{}
	if p.Whole {
		s.sharing = sharing{knowsMore: true}
		s.eachFleetLocked(func(_ string, b *FleetTotals) {
			clear(b.inBucket)
			for _, page := range b.receipts.pages {
				page.outdated = true
			}
		})
	}
	maps.Copy(items, s.sharing.postponed)
	for _, it := range p.Items {
		items[it.ItemKey] = decodePulled(it)
	}
	s.sharing.postponed = map[history.ItemKey]pulledItem{}
	s.sharing.othersAct = len(p.Items) > 0
	s.sharing.unfinished++
	if len(p.Items) == 0 || slices.ContainsFunc(p.Items, func(it history.Item) bool { return it.ItemKey == sharedExtentKey }) {
		s.sharing.unfinished = 0
	}
	return items
}

// pulledItem is an item of the bucket.
type pulledItem struct {
	history.Item
	day *day // nil unless it is an intact day
}

func decodePulled(it history.Item) pulledItem {
	if _, isDay := ParseDay(it.Name); !isDay {
		return pulledItem{Item: it}
	}
	return pulledItem{it, dayOfShared(it.Data)}
}

// pullLocked merges one item. It takes no receipts of events after a batch.
func (s *NodeTotals) pullLocked(it pulledItem, upTo uint64) (key dayKey, lacksEvents bool) {
	if it.ItemKey == sharedExtentKey {
		s.sharing.extent = nil
		if it.Data != nil {
			s.sharing.extent = new(sharedExtent)
			if fields.Read(it.Data, formatVersion, s.sharing.extent.describe) != nil {
				*s.sharing.extent = sharedExtent{} // it promises nothing, and is replaced
			}
		}
		return key, false
	}
	b := s.ofLocked(it.Fleet)
	b.mu.Lock()
	defer b.mu.Unlock()
	if of, number, ok := parsePageKey(it.ItemKey); ok && of == receiptsName {
		page := b.receipts.page(number)
		page.shared = page.changes
		page.outdated = false
		if it.Data != nil {
			page.outdated = !b.receipts.merge(number, it.Data, upTo)
		}
		return key, false
	}
	date, ok := ParseDay(it.Name)
	if !ok {
		return key, false
	}
	knowsMore, lacksEvents := b.pullDayLocked(date, it, s.through)
	s.sharing.knowsMore = s.sharing.knowsMore || knowsMore
	return dayKey{it.Fleet, date}, lacksEvents
}

// pullDayLocked merges a day's item. knowsMore says that the item is worse than what the book
// had at the same place, or must go.
func (b *FleetTotals) pullDayLocked(date Day, it pulledItem, readUpTo uint64) (knowsMore, lacksEvents bool) {
	if it.Data == nil { // another node has expired it, as this one is about to
		delete(b.inBucket, date)
		if d := b.days[date]; d != nil {
			b.inBucket[date] = d.dayMeta
		}
		return false, false
	}
	b.inBucket[date] = dayMeta{}
	if date < b.first {
		return true, false
	}
	theirs := it.day
	if theirs == nil {
		return true, b.days[date] == nil
	}
	stored := theirs.dayMeta
	b.inBucket[date] = stored
	lacksEvents = b.mergeLocked(date, theirs, readUpTo)

	expected := stored.version
	for _, p := range b.recent.after(date, stored.written) {
		expected = sum(expected, p.versionIncrease())
	}
	ours := b.days[date]
	return ours.version > expected || ours.coarse < stored.coarse, lacksEvents
}

// dayOfShared returns nil for a damaged item.
func dayOfShared(data []byte) *day {
	var shared sharedDay
	if fields.Read(data, formatVersion, shared.describe) != nil {
		return nil
	}
	stored := storedDay{outline: shared.outline}
	for number, page := range shared.pages {
		stored.set(number, page)
	}
	copies, damaged := stored.copies()
	if damaged > 0 || len(copies) == 0 {
		return nil
	}
	return copies[0]
}

// compareExtentsLocked follows the merging of days. The books now have what the bucket has,
// so its extent holds for them too, provided that it reaches past all that they had lost.
func (s *NodeTotals) compareExtentsLocked(boot string) {
	x := s.sharing.extent
	if x == nil {
		return
	}
	own := s.extentLocked()
	latestLoss := own.sinceOf("")
	for _, f := range own.fleets {
		latestLoss = max(latestLoss, f.since)
	}
	reachesPastLosses := (x.boot == boot && x.through >= s.lost) || x.millis >= latestLoss
	if reachesPastLosses {
		s.extendBackLocked(&x.extent)
	}
	if own.beginsBefore(&x.extent) {
		s.sharing.knowsMore = true
	}
}

// Push writes what the bucket lacks. It must follow a Pull or LoadBucket, whose Progress
// read is. Unless urgent, it leaves the latest events to another node that is writing them.
//
// If write returns history.ErrBehind, so does Push, and the caller should pull again. One
// item that cannot be written does not hold up the others, except that a fleet's receipts
// wait for its days.
func (s *NodeTotals) Push(read Progress, urgent bool, write func(history.Item) error) error {
	err := s.push(read, urgent, write)
	isFull := errors.Is(err, history.ErrBucketFull)
	if err == nil || isFull { // another error says nothing about the room
		s.keepPages(isFull)
	}
	return err
}

func (s *NodeTotals) push(read Progress, urgent bool, write func(history.Item) error) error {
	s.mu.Lock()
	othersSucceed := s.sharing.othersAct && s.sharing.unfinished < maxUnfinished && !s.keepsPages
	if othersSucceed && !s.sharing.knowsMore && !urgent {
		s.mu.Unlock()
		return nil
	}
	// The extent is cut first and written last, so that it never promises more than the days have.
	own := sharedExtent{extent: s.extentLocked(), boot: read.Boot, millis: read.Millis}
	stored, postponed := s.sharing.extent, maps.Clone(s.sharing.postponed)
	fleets := maps.Clone(s.byFleet)
	s.mu.Unlock()

	var errs []error
	for fleet, b := range fleets {
		lacksDay := false
		for _, w := range b.unshared(fleet) {
			_, isDay := ParseDay(w.key.Name)
			if lacksDay && !isDay {
				// A receipt no longer corrects the events that it has. A start that found
				// one ahead of its day would count a resend among them.
				break
			}
			if _, isAhead := postponed[w.key]; isAhead {
				lacksDay = lacksDay || isDay
				continue
			}
			err := write(history.Item{ItemKey: w.key, Data: w.pack()})
			if err == nil {
				b.mu.Lock()
				w.noteWrittenLocked()
				b.mu.Unlock()
				continue
			}
			lacksDay = lacksDay || isDay
			errs = append(errs, err)
			if len(errs) >= maxFailedWrites {
				return errors.Join(errs...)
			}
		}
	}
	if len(errs) > 0 || len(postponed) > 0 {
		return errors.Join(errs...)
	}
	return s.pushExtent(&own, stored, write)
}

// maxFailedWrites ends a Push: the bucket is then more likely away than an item at fault.
const maxFailedWrites = 3

func (s *NodeTotals) pushExtent(own, stored *sharedExtent, write func(history.Item) error) error {
	it := history.Item{ItemKey: sharedExtentKey}
	isDue := stored != nil
	if s.AreKept() {
		it.Data = fields.Write(formatVersion, own.describe)
		isDue = stored == nil || stored.boot != own.boot || stored.through < own.through || own.beginsBefore(&stored.extent)
	} else {
		own = nil
	}
	if isDue {
		if err := write(it); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if isDue {
		s.sharing.extent = own
	}
	s.sharing.knowsMore = false
	return nil
}

// update is an item that the bucket needs.
type bucketWrite struct {
	key               history.ItemKey
	pack              func() []byte // returns nil if the item must go
	noteWrittenLocked func()
}

// unshared returns the book's updates. Days come before receipts, which must not get ahead
// of them.
func (b *FleetTotals) unshared(fleet string) (writes []bucketWrite) {
	b.packPages()
	b.mu.Lock()
	defer b.mu.Unlock()
	keyOf := func(date Day) history.ItemKey {
		return history.ItemKey{Kind: history.ItemTotals, Fleet: fleet, Name: date.String()}
	}
	for date := range b.inBucket {
		if date < b.first {
			writes = append(writes, bucketWrite{keyOf(date), func() []byte { return nil }, func() { delete(b.inBucket, date) }})
		}
	}
	for date, d := range b.days {
		if stored, ok := b.inBucket[date]; ok && !d.improves(stored) {
			continue
		}
		packed := d.packed()
		shared := sharedDay{packed.outline, packed.pages}
		writes = append(writes, bucketWrite{
			key:               keyOf(date),
			pack:              func() []byte { return fields.Write(formatVersion, shared.describe) },
			noteWrittenLocked: func() { b.inBucket[date] = packed.dayMeta },
		})
	}
	for number, page := range b.receipts.pages {
		if page.shared == page.changes && !page.outdated {
			continue
		}
		data, changes := page.pack(), page.changes
		writes = append(writes, bucketWrite{
			key:               pageKey(fleet, receiptsName, number),
			pack:              func() []byte { return data },
			noteWrittenLocked: func() { page.shared, page.outdated = changes, false },
		})
	}
	return writes
}

// improves reports whether a day should replace a stored copy with which it has been merged.
// Less detail is an improvement too: it is what keeps the bucket within the budget.
func (v dayMeta) improves(stored dayMeta) bool {
	if v.version != stored.version {
		return v.version > stored.version
	}
	return v.written.compare(stored.written) > 0 || v.coarse < stored.coarse || v.detail > stored.detail
}
