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

// maxListedBytes bounds the archived summaries that one page of a list loads.
const maxListedBytes = 16 << 20

// ArchiveQuery asks for a fleet's summaries that are not in memory, the newest first.
type ArchiveQuery struct {
	Fleet  *hub.Fleet
	Filter *aep.Filter
	Before summary.Place // zero for the newest
	Millis int64         // none that was last written earlier
	From   summary.Place // nor any that was last written before this place
	Count  int

	Unbuffered  bool // only the sessions without a buffer
	IndexedOnly bool // with a filter, stop with a Cutoff where the index has no more room
}

// Archived is the answer to an ArchiveQuery.
type Archived struct {
	Table *summary.Table // a scratch table; nil if all summaries are in memory
	// Unless Cutoff is zero, summaries that were written before it may be left.
	Cutoff  summary.Place
	Damaged bool // some could not be read
}

// Stepper calls step until that returns false or fails, and lets other work in between.
type Stepper func(step func(context.Context) (more bool, err error)) error

// ReadArchive answers a query in small steps. With a filter it reads only the candidates of
// the fleet's index, as far as that can reach, and from there on every summary (R3241). It blocks.
func (d *State) ReadArchive(q ArchiveQuery, inSteps Stepper) (Archived, error) {
	archive, table := d.archive.Load(), q.Fleet.Summaries
	if archive == nil || !table.HasArchived() {
		return Archived{}, nil
	}
	q.Before = cmp.Or(q.Before, summary.PlaceOf(afterAll))
	r := &archiveReader{ArchiveQuery: q, state: d, archive: *archive, before: q.Before, roomBytes: maxListedBytes}
	r.found.Table = table.Scratch()
	if q.Filter.Candidates() == nil {
		r.beginScan()
	} else {
		r.index = table.ArchiveIndex()
	}
	err := inSteps(r.step)
	return r.found, err
}

// archiveReader is one query on its way from the newest summary to the oldest.
type archiveReader struct {
	ArchiveQuery
	state     *State
	archive   history.Archive
	found     Archived
	roomBytes int

	index      *summary.ArchiveIndex
	before     summary.Place       // where the next search or the scan begins
	search     *summary.Search     // nil unless one is under way
	candidates []summary.LastWrite // of the last search, still to read

	lists []*archiveList // nil until it scans
}

func (r *archiveReader) step(context.Context) (more bool, err error) {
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

// goFurtherBack chooses how to find the summaries before r.before.
func (r *archiveReader) goFurtherBack() (more bool, err error) {
	reach, hasRoom := r.index.Reach()
	switch {
	case reach.At.Compare(r.before) < 0:
		r.search = r.index.Search(r.Filter, reach.At, r.before, archivePage)
		r.before = reach.At
	case reach == summary.Reach{} || r.isTooOld(reach.At, reach.Millis):
		return false, nil
	case hasRoom:
		err = r.index.Extend(archivePage, func(class uint8, before history.Cursor) ([]history.Item, error) {
			return r.archive.Summaries(r.Fleet.Name, class, before, archivePage)
		})
	case r.IndexedOnly:
		r.found.Cutoff = r.before
		return false, nil
	default:
		r.beginScan()
	}
	return true, err
}

func (r *archiveReader) isTooOld(at summary.Place, millis int64) bool {
	return millis < r.Millis || at.Compare(r.From) < 0
}

func (r *archiveReader) searchBlock() {
	if done := r.search.Step(); !done {
		return
	}
	r.candidates = r.search.Found.Sorted()
	r.search = nil
	if len(r.candidates) == archivePage { // the range may have more
		r.before = r.candidates[archivePage-1].At
	}
}

func (r *archiveReader) readCandidate() (more bool, err error) {
	c := r.candidates[0]
	r.candidates = r.candidates[1:]
	if r.isTooOld(c.At, c.Millis) {
		return false, nil
	}
	// Since the entry was made, its summary may have been erased, recalled or written again.
	it, err := r.state.stored(r.Fleet, c.Session)
	if err != nil || it.Data == nil || summary.PlaceOf(it.At).Compare(r.Before) >= 0 {
		return true, err
	}
	return r.take(it, c.At), nil
}

func (r *archiveReader) beginScan() {
	before := history.Cursor{Batch: r.before.Batch, Index: r.before.Index}
	spilled := slices.DeleteFunc(r.Fleet.Summaries.Spilled(), func(it history.Item) bool { return !it.At.Before(before) })
	slices.SortFunc(spilled, func(a, b history.Item) int { return summary.PlaceOf(b.At).Compare(summary.PlaceOf(a.At)) })
	r.lists = []*archiveList{{items: spilled, last: true}}
	for class := range uint8(history.Classes) {
		r.lists = append(r.lists, &archiveList{archive: r.archive, fleet: r.Fleet.Name, class: class, before: before})
	}
}

func (r *archiveReader) scanNext() (more bool, err error) {
	it, from, err := nextNewest(r.lists)
	at := summary.PlaceOf(it.At)
	if err != nil || from == nil || r.isTooOld(at, it.Millis) {
		return false, err
	}
	if _, archived := r.Fleet.Summaries.Locate(it.Name); !archived && from.archive != nil {
		return true, nil
	}
	return r.take(it, at), nil
}

// take adds a summary to the answer if it matches, and reports whether there is room for more.
func (r *archiveReader) take(it history.Item, reached summary.Place) (more bool) {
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

// archiveList reads a class of summaries, the newest first.
type archiveList struct {
	archive history.Archive
	fleet   string
	class   uint8
	before  history.Cursor
	items   []history.Item
	last    bool // nothing follows items
}

// nextNewest takes the newest item of all lists, and returns its list, or nil at their end.
func nextNewest(lists []*archiveList) (it history.Item, from *archiveList, err error) {
	for _, l := range lists {
		if len(l.items) == 0 && !l.last {
			if l.items, err = l.archive.Summaries(l.fleet, l.class, l.before, archivePage); err != nil {
				return it, nil, err
			}
			l.last = len(l.items) < archivePage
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
