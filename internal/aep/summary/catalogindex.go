package summary

import (
	"math"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
)

// maxCatalogIndexBytes bounds one fleet's CatalogIndex.
const maxCatalogIndexBytes = 64 << 20

// CatalogIndex lets a filtered list of sessions find the summaries that are only in the catalog
// (the summaries on disk), without reading them all. It covers them from the most recently written
// back to a point in time, its Reach. A list query extends it further back as needed, and a summary
// that is evicted from memory is added at once. Any goroutine may use it, except an event loop.
type CatalogIndex struct {
	table *Table // immutable

	extending chanlock.Mutex // held across a read of the catalog; taken before the table's mu

	// Guarded by the table's mu.
	index
	spilled []string // evicted but unsaved when the index was created, and not indexed yet
	reaches [history.Classes]Reach
}

// Reach says how far back a CatalogIndex goes: the earliest write that it covers. It is zero if
// the index covers the whole catalog.
type Reach struct {
	At     Place
	Millis int64
}

// CatalogIndex returns the table's index, which it begins if there is none.
func (t *Table) CatalogIndex() *CatalogIndex {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inCatalog != nil {
		return t.inCatalog
	}
	x := &CatalogIndex{table: t}
	for class := range x.reaches {
		x.reaches[class] = Reach{Place{Batch: math.MaxUint64}, math.MaxInt64}
	}
	for name, it := range t.unsaved {
		if it != nil {
			x.spilled = append(x.spilled, name)
		}
	}
	t.inCatalog = x
	return x
}

// maxBytes is at most a quarter of the budget that all fleets' tables share.
func (x *CatalogIndex) maxBytes() int64 { return x.table.set.plan.Fit(4*maxCatalogIndexBytes) / 4 }

// noteEvictedLocked adds a summary that is being evicted from memory to the catalog's index, if
// there is one.
func (t *Table) noteEvictedLocked(m *summary) {
	if t.searched && !t.cataloged {
		// This is the first eviction, so an index that is created now covers the whole catalog
		// without reading the disk.
		t.inCatalog = &CatalogIndex{table: t}
	}
	x := t.inCatalog
	if x == nil {
		return
	}
	x.add(m.lastWrite(), m.common)
	if x.bytes > x.maxBytes() {
		t.inCatalog = nil // the next list begins again with the newest
	}
}

// noteUncatalogedLocked counts an entry in the index of the catalog (the summaries on disk) as
// obsolete, because its summary was erased or loaded into memory. It drops the index once obsolete
// entries exceed half of its capacity.
func (t *Table) noteUncatalogedLocked() {
	if t.inCatalog != nil && t.inCatalog.noteObsolete() {
		t.inCatalog = nil
	}
}

// Reach returns the earliest write of a summary that the index covers, and whether the index has
// room for older ones. A quarter of its memory limit is reserved for summaries that are later
// evicted from memory to disk.
func (x *CatalogIndex) Reach() (_ Reach, hasRoom bool) {
	x.table.mu.Lock()
	defer x.table.mu.Unlock()
	return x.reaches[x.shortestLocked()], x.bytes < x.maxBytes()/4*3
}

// shortestLocked returns the class that reaches back least.
func (x *CatalogIndex) shortestLocked() (class uint8) {
	for c, reach := range x.reaches {
		if reach.At.Compare(x.reaches[class].At) > 0 {
			class = uint8(c)
		}
	}
	return class
}

// Extend adds up to count summaries. read returns that many of a class, as
// [history.Catalog.Summaries] does. Extend blocks.
func (x *CatalogIndex) Extend(count int, read func(class uint8, before history.Cursor) ([]history.Item, error)) error {
	x.extending.Lock()
	defer x.extending.Unlock()
	t := x.table
	t.mu.Lock()
	spilled := x.spilled[:min(count, len(x.spilled))]
	x.spilled = x.spilled[len(spilled):]
	if len(x.spilled) == 0 {
		x.spilled = nil
	}
	class := x.shortestLocked()
	reach := x.reaches[class]
	t.mu.Unlock()

	// Index the evicted but unsaved summaries first. If one has been saved meanwhile, a later
	// read of the catalog finds it.
	for _, name := range spilled {
		if it, _ := t.Locate(name); it != nil {
			x.addItem(*it)
		}
	}
	if len(spilled) > 0 || reach == (Reach{}) {
		return nil
	}
	items, err := read(class, reach.At.cursor())
	if err != nil {
		return err
	}
	for _, it := range items {
		if _, cataloged := t.Locate(it.Name); cataloged {
			x.addItem(it)
		}
		reach = Reach{PlaceOf(it.At), it.Millis}
	}
	if len(items) < count {
		reach = Reach{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	x.reaches[class] = reach
	return nil
}

// addItem adds a stored summary to the index. A damaged one is indexed as a possible match for
// every filter, so that lists come across it and report the damage.
func (x *CatalogIndex) addItem(it history.Item) {
	var common aep.Common
	if s, err := decode(it.Name, it.Data); err == nil {
		common = s.common
	}
	x.table.mu.Lock()
	defer x.table.mu.Unlock()
	x.add(LastWrite{Session: it.Name, At: PlaceOf(it.At), Millis: it.Millis}, common)
}

// Search finds the newest entries of a CatalogIndex that a filter may match. One goroutine
// at a time.
type Search struct {
	Found Newest

	index        *CatalogIndex
	filter       *aep.Filter
	sets         [][]uint64
	from, before Place
	blocks       []int // still to search, the newest first
}

// Search begins a search for count entries with from <= At < before.
func (x *CatalogIndex) Search(filter *aep.Filter, from, before Place, count int) *Search {
	s := &Search{Found: Newest{Count: count}, index: x, filter: filter, sets: filter.Candidates(), from: from, before: before}
	x.table.mu.Lock()
	defer x.table.mu.Unlock()
	for number, b := range x.blocks {
		if b.newest.Compare(from) >= 0 && b.oldest.Compare(before) < 0 {
			s.blocks = append(s.blocks, number)
		}
	}
	slices.SortFunc(s.blocks, func(i, j int) int { return x.blocks[j].newest.Compare(x.blocks[i].newest) })
	return s
}

// Step searches one block, or reports that Found is complete.
func (s *Search) Step() (done bool) {
	if len(s.blocks) == 0 {
		return true
	}
	b := s.index.table.blockOf(&s.index.index, s.blocks[0])
	s.blocks = s.blocks[1:]
	if b.newest.Compare(s.Found.floor) < 0 {
		return true
	}
	for _, offset := range b.candidates(s.filter, s.sets) {
		if w := b.entries[offset]; w.At.Compare(s.from) >= 0 && w.At.Compare(s.before) < 0 {
			s.Found.Add(w)
		}
	}
	return false
}
