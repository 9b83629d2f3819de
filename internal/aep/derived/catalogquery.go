package derived

import (
	"cmp"
	"context"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// maxListedBytes bounds the cataloged summaries that one page of a list loads.
const maxListedBytes = 16 << 20

// CatalogQuery asks for a fleet's summaries that are not in memory, the newest first.
type CatalogQuery struct {
	Fleet  *hub.Fleet
	Filter *aep.Filter
	Before summary.Place // zero for the newest
	Millis int64         // none that was last written earlier
	From   summary.Place // nor any that was last written before this place
	Count  int

	Unbuffered  bool // only the sessions without a buffer
	IndexedOnly bool // with a filter, stop with a Cutoff where the index has no more room
}

// Cataloged is the answer to a CatalogQuery.
type Cataloged struct {
	Table *summary.Table // a scratch table; nil if all summaries are in memory
	// If Cutoff is not zero, the query stopped early, and there may be more summaries that were
	// last written before that position in the history.
	Cutoff  summary.Place
	Damaged bool // some could not be read
}

// Stepper calls step until that returns false or fails, and lets other work in between.
type Stepper func(step func(context.Context) (more bool, err error)) error

// ReadCatalog answers a query for session summaries that are in the catalog rather than in
// memory, newest first and in small steps. With a filter, it reads only the summaries that the
// fleet's index names as possible matches. If the index does not go back far enough and has no
// room to grow, it reads every older summary (R3241), or stops there if q.IndexedOnly is set.
// It blocks.
func (d *State) ReadCatalog(q CatalogQuery, inSteps Stepper) (Cataloged, error) {
	catalog, table := d.catalog.Load(), q.Fleet.Summaries
	if catalog == nil || !table.HasCataloged() {
		return Cataloged{}, nil
	}
	q.Before = cmp.Or(q.Before, summary.PlaceOf(afterAll))
	r := &catalogReader{CatalogQuery: q, state: d, catalog: *catalog, before: q.Before, roomBytes: maxListedBytes}
	r.found.Table = table.Scratch()
	if q.Filter.Candidates() == nil {
		r.beginScan()
	} else {
		r.index = table.CatalogIndex()
	}
	err := inSteps(r.step)
	return r.found, err
}

// catalogReader is the state of one query, which goes from the newest summary to the oldest.
type catalogReader struct {
	CatalogQuery
	state     *State
	catalog   history.Catalog
	found     Cataloged
	roomBytes int

	index      *summary.CatalogIndex
	before     summary.Place       // where the next search or the scan begins
	search     *summary.Search     // nil unless one is under way
	candidates []summary.LastWrite // of the last search, still to read

	lists []*catalogList // nil until it scans
}

func (r *catalogReader) step(context.Context) (more bool, err error) {
	switch {
	case r.lists != nil:
		return r.scanNext()
	case len(r.candidates) > 0:
		return r.readCandidate()
	case r.search != nil:
		r.searchBlock()
		return true, nil
	}
	return r.goFurtherBack()
}

// goFurtherBack chooses how to find the session summaries that were written before r.before:
// search the in-memory index if it covers them, extend the index if it has room, or else scan
// the whole catalog. It ends the query if no older summary can match, or if a scan is needed
// and IndexedOnly forbids it.
func (r *catalogReader) goFurtherBack() (more bool, err error) {
	reach, hasRoom := r.index.Reach()
	switch {
	case reach.At.Compare(r.before) < 0:
		r.search = r.index.Search(r.Filter, reach.At, r.before, catalogPage)
		r.before = reach.At
	case reach == summary.Reach{} || r.isTooOld(reach.At, reach.Millis):
		return false, nil
	case hasRoom:
		err = r.index.Extend(catalogPage, func(class uint8, before history.Cursor) ([]history.Item, error) {
			return r.catalog.Summaries(r.Fleet.Name, class, before, catalogPage)
		})
	case r.IndexedOnly:
		r.found.Cutoff = r.before
		return false, nil
	default:
		r.beginScan()
	}
	return true, err
}

func (r *catalogReader) isTooOld(at summary.Place, millis int64) bool {
	return millis < r.Millis || at.Compare(r.From) < 0
}

func (r *catalogReader) searchBlock() {
	if done := r.search.Step(); !done {
		return
	}
	r.candidates = r.search.Found.Sorted()
	r.search = nil
	if len(r.candidates) == catalogPage { // the range may have more
		r.before = r.candidates[catalogPage-1].At
	}
}

func (r *catalogReader) readCandidate() (more bool, err error) {
	c := r.candidates[0]
	r.candidates = r.candidates[1:]
	if r.isTooOld(c.At, c.Millis) {
		return false, nil
	}
	// The index entry may be out of date: its summary may since have been erased, loaded into
	// memory or written again.
	it, err := r.state.stored(r.Fleet, c.Session)
	if err != nil || it.Data == nil || summary.PlaceOf(it.At).Compare(r.Before) >= 0 {
		return true, err
	}
	return r.take(it, c.At), nil
}

func (r *catalogReader) beginScan() {
	before := history.Cursor{Batch: r.before.Batch, Index: r.before.Index}
	spilled := slices.DeleteFunc(r.Fleet.Summaries.Spilled(), func(it history.Item) bool { return !it.At.Before(before) })
	slices.SortFunc(spilled, func(a, b history.Item) int { return summary.PlaceOf(b.At).Compare(summary.PlaceOf(a.At)) })
	r.lists = []*catalogList{{items: spilled, last: true}}
	for class := range uint8(history.Classes) {
		r.lists = append(r.lists, &catalogList{catalog: r.catalog, fleet: r.Fleet.Name, class: class, before: before})
	}
}

func (r *catalogReader) scanNext() (more bool, err error) {
	it, from, err := nextNewest(r.lists)
	at := summary.PlaceOf(it.At)
	if err != nil || from == nil || r.isTooOld(at, it.Millis) {
		return false, err
	}
	if _, cataloged := r.Fleet.Summaries.Locate(it.Name); !cataloged && from.catalog != nil {
		return true, nil
	}
	return r.take(it, at), nil
}

// take adds a summary to the answer if it matches, and reports whether there is room for more.
func (r *catalogReader) take(it history.Item, reached summary.Place) (more bool) {
	table := r.found.Table
	_, taken := table.LastWriteOf(it.Name, r.Filter)
	if taken || (r.Unbuffered && r.Fleet.Buffers.HasEntries(it.Name)) {
		return true
	}
	if table.Load(it) != nil {
		r.found.Damaged = true
		return true
	}
	if _, matches := table.LastWriteOf(it.Name, r.Filter); !matches {
		table.Delete(it.Name, summary.Place{})
		return true
	}
	r.Count--
	r.roomBytes -= len(it.Data)
	if r.Count < 0 || r.roomBytes < 0 {
		r.found.Cutoff = reached
		return false
	}
	return true
}

// catalogList reads a class of summaries, the newest first.
type catalogList struct {
	catalog history.Catalog
	fleet   string
	class   uint8
	before  history.Cursor
	items   []history.Item
	last    bool // nothing follows items
}

// nextNewest takes the newest item of all lists, and returns its list, or nil at their end.
func nextNewest(lists []*catalogList) (it history.Item, from *catalogList, err error) {
	for _, l := range lists {
		if len(l.items) == 0 && !l.last {
			if l.items, err = l.catalog.Summaries(l.fleet, l.class, l.before, catalogPage); err != nil {
				return it, nil, err
			}
			l.last = len(l.items) < catalogPage
		}
		if len(l.items) > 0 && (from == nil || from.items[0].At.Before(l.items[0].At)) {
			from = l
		}
	}
	if from != nil {
		it, from.items = from.items[0], from.items[1:]
		from.before = it.At
	}
	return it, from, nil
}
