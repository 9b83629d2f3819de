package usage

import (
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file and push.go synchronize the usage totals with the bucket, a key-value store that a
// cluster's nodes share. Every node reads the bucket (Pull) before it writes (Push), and a write
// fails if another node has written the item in between. So a write always includes what the
// bucket had, and the nodes need not elect a writer.
//
// The bucket cannot change two items atomically, so a day is one item, which holds both its
// outline and its pages. Each item has the kind ItemTotals. The keys of all but the extent also
// name their fleet.
//
//	Name         Holds
//	(none)       the extent
//	2026-01-31   a day
//	receipts/0   a page of receipts

var sharedExtentKey = history.ItemKey{Kind: history.ItemTotals}

// lagMillis is the longest that a stored event may take to reach a node. A node postpones merging
// another node's copy of a day's totals if that includes a batch of events that it has not read
// yet. But if the copy's latest event is older than lagMillis, the copy comes from a history that
// has since been replaced, and waiting for that batch is pointless.
const lagMillis = 60_000

// Progress says how far a relay has read its history.
type Progress struct {
	Boot   string // names the history
	Batch  uint64 // all up to this one are counted
	Millis int64  // when the last record was stored, or 0
}

// sharedExtent is the extent as the cluster's key-value bucket stores it. The range ends at a
// batch number of the history. The bucket may outlive that history, so sharedExtent also
// identifies it.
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

// sharedDay is a day's item in the bucket: both of the day's stored forms together.
type sharedDay struct {
	outline []byte
	pages   [][]byte
}

// describe is the stored format.
func (d *sharedDay) describe(c *fields.Codec) {
	fields.Text(c, &d.outline)
	fields.List(c, &d.pages, fields.Text)
}

// sharing is what this node knows of the bucket as a whole, rather than of one fleet's items.
type sharing struct {
	extent *sharedExtent // nil if the bucket has none
	// postponed has the pulled days that are ahead of this node in the history. They are merged
	// once it has caught up.
	postponed map[history.ItemKey]pulledItem
	othersAct bool // the latest Pull brought items, so another node is writing
	knowsMore bool // this node has data that the other nodes lack, beyond its latest events
	// unfinished counts the consecutive reads of the bucket (Pull) that brought items but no
	// new extent. A node writes the extent last, so such a read means that another node has not
	// finished writing its totals.
	unfinished int
}

// maxUnfinished limits how long a node skips writing its totals to the cluster's bucket because
// another node is writing them. It stops skipping after this many consecutive reads that brought
// items but no extent, the item that a writer stores last. The other node's writes are then
// probably failing, for example because the bucket is full.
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

// keepPages sets whether the checkpoint stores the pages and the receipts, which a cluster
// normally keeps only in its key-value bucket. The checkpoint must store them while the bucket
// is full, or they would be stored nowhere (R3041).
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
	Items []history.Item // each key once; transferred, and emptied as they are merged
	Whole bool
}

// LoadBucket merges the items of the cluster's key-value bucket into the totals at the start of a
// recovery, after Load has merged the checkpoint's. Unlike Pull, it does not postpone a day's
// totals that include events that this node has yet to read, because the replay of the history
// skips the events that a day already has. boot identifies the history, and last is its last batch.
func (s *NodeTotals) LoadBucket(p Pulled, boot string, last uint64) (loaded Loaded) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepsPages = s.keepsPages || s.hasSavedPagesLocked() // until a Push has succeeded
	for it := range s.beginPullLocked(p) {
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
	for _, b := range s.byFleet {
		b.settle()
	}
	return loaded
}

// Pull merges items that were read from the bucket into the totals in memory. read says how far
// this node has read the history.
func (s *NodeTotals) Pull(p Pulled, read Progress, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through = max(s.through, read.Batch)
	for it := range s.beginPullLocked(p) {
		// Two copies of a day's totals can be compared only if they have read equally far in the
		// history. If the bucket's copy is ahead, leave it for a later Pull, by which this node
		// will have caught up. Do not wait for a copy older than lagMillis: it comes from a history
		// that has been replaced.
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

// beginPullLocked returns the items to merge: the new ones, and those that were postponed. It
// decodes one at a time and drops its bytes, so that memory never has the whole bucket twice.
func (s *NodeTotals) beginPullLocked(p Pulled) iter.Seq[pulledItem] {
	if p.Whole {
		s.sharing = sharing{knowsMore: true}
		s.eachFleetLocked(func(_ string, b *FleetTotals) {
			clear(b.inBucket)
			for _, page := range b.receipts.pages {
				page.outdated = true
			}
		})
	}
	postponed := s.sharing.postponed
	s.sharing.postponed = map[history.ItemKey]pulledItem{}
	s.sharing.othersAct = len(p.Items) > 0
	s.sharing.unfinished++
	if len(p.Items) == 0 || slices.ContainsFunc(p.Items, func(it history.Item) bool { return it.ItemKey == sharedExtentKey }) {
		s.sharing.unfinished = 0
	}
	return func(yield func(pulledItem) bool) {
		for i, it := range p.Items {
			p.Items[i].Data = nil
			delete(postponed, it.ItemKey)
			if !yield(decodePulled(it)) {
				return
			}
		}
		maps.Values(postponed)(yield)
	}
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

// pullLocked merges one item of the bucket: the extent, a page of receipts, or a day's totals.
// It ignores the receipts that were updated after the batch upTo. For a day, it returns the
// day's key and whether the merged day may lack events.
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

// pullDayLocked merges the bucket's copy of a day into the fleet's totals. knowsMore reports that
// the bucket's copy must be rewritten or removed: it has expired, is damaged, or has less usage or
// less detail than this node had at the same point in the history. lacksEvents reports that the
// merged day may be missing events; see mergeLocked.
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
	theirs.outline = b.internLocked(date, -1, theirs.outline) // the checkpoint has it too
	for number, data := range theirs.pages {
		theirs.pages[number] = b.internLocked(date, number, data)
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

// compareExtentsLocked compares this node's "complete since" time, from which its totals lack no
// event, with the bucket's. The bucket's days must have been merged, so that this node has all that
// the bucket has. If the bucket's time is earlier, the node adopts it, provided that the bucket's
// totals extend past the last events that this node missed. If the node's own time is earlier, it
// notes that the bucket must be written.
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
