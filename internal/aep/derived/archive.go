package derived

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// maxListedBytes bounds the archived summaries that one page of a list loads.
const maxListedBytes = 16 << 20

// stored returns a session's summary if it is not in memory. Data is nil if there is none.
// It blocks.
func (d *State) stored(f *hub.Fleet, session string) (history.Item, error) {
	unsaved, archived := f.Summaries.Locate(session)
	archive := d.archive.Load()
	switch {
	case unsaved != nil:
		return *unsaved, nil
	case !archived || archive == nil:
		return history.Item{}, nil
	}
	return (*archive).Get(history.ItemKey{Kind: history.ItemSummary, Fleet: f.Name, Name: session})
}

// Recall brings a session's summary back into memory, so that the next event or claim
// continues it instead of beginning another (R1602). It blocks. It must not overlap a
// read-back's start or the applying of a record.
func (d *State) Recall(f *hub.Fleet, session string) {
	it, err := d.stored(f, session)
	if err == nil && it.Data != nil {
		err = d.recallTotals(f, it)
	}
	if err == nil && it.Data != nil {
		err = f.Summaries.Load(it)
	}
	if err == nil {
		return
	}
	it.Name = session
	it.At = d.place
	it.Millis = time.Now().UnixMilli()
	f.Summaries.Forget(it)
	if skipped, ok := d.lines.Allow(time.Now()); ok {
		d.hub.Log.Warn("cannot read a session's summary from the checkpoint; it is incomplete from now on", "error", err,
			"session", termsafe.ForLog(session), "fleet", f.Name, "lines_left_out", skipped)
	}
}

// LoadOwner reads a session's owner from the archive. It takes a summary that cannot be read
// for none, as Recall will. It blocks, and must not overlap the applying of a record.
func (d *State) LoadOwner(f *hub.Fleet, session string) {
	it, _ := d.stored(f, session)
	f.Summaries.NoteLoadedOwner(session, it)
}

// TableOf returns a table with a session's summary, if there is one: the fleet's, or a
// scratch table. It blocks.
func (d *State) TableOf(f *hub.Fleet, session string) (*summary.Table, error) {
	it, err := d.stored(f, session)
	if err != nil || it.Data == nil {
		return f.Summaries, err
	}
	scratch := f.Summaries.Scratch()
	return scratch, scratch.Load(it)
}

// ArchiveQuery asks for a fleet's summaries that are not in memory, the newest first.
type ArchiveQuery struct {
	Fleet  *hub.Fleet
	Filter *aep.Filter
	Before summary.Place // zero for the newest
	Millis int64         // none that was last written earlier
	Count  int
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

// ReadArchive answers a query, one summary in each step. It blocks.
func (d *State) ReadArchive(q ArchiveQuery, inSteps Stepper) (found Archived, err error) {
	archive := d.archive.Load()
	if archive == nil || !q.Fleet.Summaries.HasArchived() {
		return found, nil
	}
	before := afterAll
	if q.Before != (summary.Place{}) {
		before = history.Cursor{Batch: q.Before.Batch, Index: q.Before.Index}
	}
	spilled := slices.DeleteFunc(q.Fleet.Summaries.Spilled(), func(it history.Item) bool { return !it.At.Before(before) })
	slices.SortFunc(spilled, func(a, b history.Item) int { return summary.PlaceOf(b.At).Compare(summary.PlaceOf(a.At)) })
	lists := []*archiveList{{items: spilled, last: true}}
	for class := range uint8(history.Classes) {
		lists = append(lists, &archiveList{archive: *archive, fleet: q.Fleet.Name, class: class, before: before})
	}
	found.Table = q.Fleet.Summaries.Scratch()
	room := maxListedBytes
	err = inSteps(func(context.Context) (more bool, err error) {
		it, from, err := nextNewest(lists)
		if err != nil || from == nil || it.Millis < q.Millis {
			return false, err
		}
		if _, archived := q.Fleet.Summaries.Locate(it.Name); !archived && from.archive != nil {
			return true, nil
		}
		if found.Table.Load(it) != nil {
			found.Damaged = true
			return true, nil
		}
		if _, matches := found.Table.Digest(it.Name, q.Filter); !matches {
			found.Table.Delete(it.Name, summary.Place{})
			return true, nil
		}
		q.Count--
		room -= len(it.Data)
		if q.Count < 0 || room < 0 {
			found.Cutoff = summary.PlaceOf(it.At)
			return false, nil
		}
		return true, nil
	})
	return found, err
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
