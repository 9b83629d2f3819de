package usage

import (
	"errors"
	"maps"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file writes to a cluster's bucket what it lacks; bucket.go reads from it.

// Push writes the totals that the cluster's key-value bucket lacks. It must follow a merge of the
// bucket's items (Pull or LoadBucket), and read says how far this node had read the history at that
// time. Unless urgent is set, it writes nothing if another node is writing successfully and this
// one has only the same recent events to add.
//
// If write returns history.ErrBehind (another node wrote first), so does Push, and the caller
// should pull again. An item that cannot be written does not hold up the others, except that a
// fleet's receipts are written only after all of its days, and that Push gives up after
// maxFailedWrites failures.
func (s *NodeTotals) Push(read Progress, urgent bool, write func(history.Item) error) error {
	err := s.push(read, urgent, write)
	isFull := errors.Is(err, history.ErrBucketFull)
	if err == nil || isFull { // other errors do not show whether the bucket has room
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
	// Capture the extent before the days and write it after them, so that it never claims
	// events that the stored days lack.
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
				// Do not store the receipts if a day's totals were not stored. A receipt checks
				// each event only once, so a node that loaded the new receipt and replayed the
				// history into the old totals would count the resent events twice.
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

// maxFailedWrites is the number of failed writes after which one attempt to write the totals to the
// cluster's bucket (Push) gives up. By then it is more likely that the bucket is unreachable than
// that single items are at fault.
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

// bucketWrite is one item that must be written to the bucket, or removed from it.
type bucketWrite struct {
	key               history.ItemKey
	pack              func() []byte // returns nil if the item must go
	noteWrittenLocked func()
}

// unshared returns the writes that would bring the bucket up to date with the fleet's totals.
// Days come first, because a stored receipt must never be newer than the stored days.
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

// improves reports whether a day's totals in memory (v) should overwrite the bucket's copy
// (stored), which has already been merged into them. They should if they have counted more. With
// equal sums, they should if they include a later event, have less usage of unknown time, or have
// given up more detail to save memory, which also keeps the bucket's size within the budget.
func (v dayMeta) improves(stored dayMeta) bool {
	if v.version != stored.version {
		return v.version > stored.version
	}
	return v.written.compare(stored.written) > 0 || v.coarse < stored.coarse || v.detail > stored.detail
}
