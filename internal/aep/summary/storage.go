package summary

import (
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// This file converts between a table and the items of a checkpoint. The caller reads and stores
// the items.

// maxSpilledBytes bounds the spilled summaries: those that were evicted from their table before
// they were saved, and wait in encoded form for the next save.
const maxSpilledBytes = 64 << 20

// Keeping says what becomes of summaries. The zero value keeps them only in memory.
type Keeping uint32

// The other ways of keeping summaries.
const (
	// InCheckpoints saves what is in memory.
	InCheckpoints Keeping = iota + 1
	// InCatalog also keeps the summaries for which memory has no room.
	InCatalog
)

// The values of history.Item.Class. They are stored.
const (
	ClassEnded uint8 = iota
	ClassQuiet
	ClassWaiting
)

// RowsOfClass returns how many of a class's summaries may have a row.
func RowsOfClass(class uint8) int {
	if class == ClassEnded {
		return maxEndedRows
	}
	return maxRows
}

// MayHaveRow reports whether a stored summary is recent enough that it may have a row in the live
// session list. If not, no older summary of the same class (ended, quiet or waiting) has one
// either. now is in Unix milliseconds.
func MayHaveRow(it history.Item, now int64) bool {
	if it.Class == ClassEnded {
		return now-it.Millis < endedRowFor.Milliseconds()
	}
	return it.Class == ClassWaiting || now-it.Millis < silentRowFor.Milliseconds()
}

func (m *summary) item() history.Item {
	it := history.Item{Data: m.encode(), Class: ClassQuiet, At: m.written.cursor(), Millis: m.millis}
	// A failed session keeps its row for as long as a quiet one, so a start must look as far back.
	if m.hasEnded() && !m.endedInFailure() {
		it.Class = ClassEnded
	} else if m.waits() {
		it.Class = ClassWaiting
	}
	return it
}

// changedLocked notes a summary for the next save.
func (t *Table) changedLocked(m *summary) {
	if !m.unsaved && t.set.keeping() != 0 {
		m.unsaved = true
		t.setUnsavedLocked(m.name, nil)
	}
}

// setUnsavedLocked records what the next save must write for a session: the given item, or the
// summary in memory if it is nil.
func (t *Table) setUnsavedLocked(name string, it *history.Item) {
	t.dropUnsavedLocked(name)
	t.unsaved[name] = it
	if it != nil {
		t.set.spilled.Add(int64(len(it.Data)))
	}
}

func (t *Table) dropUnsavedLocked(name string) {
	if it := t.unsaved[name]; it != nil {
		t.set.spilled.Add(-int64(len(it.Data)))
	}
	delete(t.unsaved, name)
}

// eraseLocked removes a session from memory and from the next checkpoint.
func (t *Table) eraseLocked(name string) {
	if m := t.byName[name]; m != nil {
		t.removeLocked(m)
	} else {
		t.noteUncatalogedLocked()
	}
	delete(t.loadedOwners, name)
	if t.set.keeping() != 0 {
		t.setUnsavedLocked(name, &history.Item{})
	}
}

// forgetLocked erases a summary although its session was neither deleted nor expired. It records
// when the summary was last written. A session that soon afterwards appears in mid-stream could be
// the erased one, and is then flagged as incomplete.
func (t *Table) forgetLocked(name string, written Place, millis int64) {
	t.forgottenBatch = max(t.forgottenBatch, written.Batch)
	t.forgottenMillis = max(t.forgottenMillis, millis)
	t.eraseLocked(name)
}

// evictLocked removes a summary from memory to make room. If the relay keeps a catalog of summaries
// on disk, it can be loaded again later. It is lost if there is no catalog, or if it has unsaved
// changes and too many bytes of evicted summaries already wait to be saved.
func (t *Table) evictLocked(m *summary) {
	if t.set.keeping() != InCatalog || (m.unsaved && t.set.spilled.Load() > t.set.plan.Fit(maxSpilledBytes)) {
		t.forgetLocked(m.name, m.written, m.millis)
		return
	}
	if m.unsaved {
		t.setUnsavedLocked(m.name, new(m.item()))
	}
	t.set.evicted.Add(1)
	t.noteEvictedLocked(m)
	t.cataloged = true
	pairOf(t.byName, m).split()
	t.removeLocked(m)
}

// NeedsSave reports whether saving the summaries would free much memory, because many evicted ones
// are held in encoded form until then. They can be larger than their events, so on an idle relay
// the history would not grow enough to trigger a save, and they would stay for minutes. The
// threshold is 4 MiB, or less under a small memory limit.
func (s *Set) NeedsSave() bool { return s.spilled.Load() > s.plan.Fit(maxSpilledBytes)/16 }

// Unsaved returns the sessions whose items have changed since they were saved. With all, it returns
// those in memory, for a save that replaces the checkpoint and so need not mention the erased ones.
func (t *Table) Unsaved(all bool) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if all {
		maps.DeleteFunc(t.unsaved, func(_ string, it *history.Item) bool { return it != nil && it.Data == nil })
		return slices.Collect(maps.Keys(t.byName))
	}
	return slices.Collect(maps.Keys(t.unsaved))
}

// Item returns a session's item without its key, and without Data if it is erased.
func (t *Table) Item(name string) history.Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil {
		return m.item()
	}
	if it := t.unsaved[name]; it != nil {
		return *it
	}
	return history.Item{}
}

// Saved notes that an item is stored. Its session stays unsaved if it has changed since.
func (t *Table) Saved(it history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[it.Name]; m != nil {
		if m.written.cursor() == it.At {
			m.unsaved = false
			t.dropUnsavedLocked(it.Name)
		}
	} else if held := t.unsaved[it.Name]; held != nil && held.At == it.At {
		t.dropUnsavedLocked(it.Name)
	}
}

// Discard forgets what is unsaved.
func (t *Table) Discard() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.discardLocked()
}

func (t *Table) discardLocked() {
	for name := range t.unsaved {
		if m := t.byName[name]; m != nil {
			m.unsaved = false
		}
		t.dropUnsavedLocked(name)
	}
}

// LoadAll is Load for many items, in any order. It then makes the table fit its budget.
func (t *Table) LoadAll(items []history.Item) error {
	list := make([]stored, len(items))
	for i, it := range items {
		var err error
		if list[i], err = decode(it.Name, it.Data); err != nil {
			return err
		}
	}
	t.loadInOrder(list, false)
	return nil
}

// Salvage loads the intact summaries of a checkpoint that is being replaced, and marks them as
// unsaved. first is the oldest batch of events still in the history on disk. OpenTelemetry sessions
// detect resends by event id, and the ids from before that batch are lost. So such a session that
// began earlier can no longer recognize all resends, and is marked as incomplete (R1227).
func (t *Table) Salvage(items []history.Item, first uint64) {
	var list []stored
	for _, it := range items {
		if s, err := decode(it.Name, it.Data); err == nil {
			s.suspect = s.suspect || (s.origin.CountsByID() && s.First < first)
			list = append(list, s)
		}
	}
	t.loadInOrder(list, true)
}

func (t *Table) loadInOrder(list []stored, unsaved bool) {
	slices.SortFunc(list, func(a, b stored) int { return a.written.Compare(b.written) })
	for _, s := range list {
		t.load(s, unsaved)
	}
	t.Fit()
}

// Load adds a stored summary, unless the table has that session.
func (t *Table) Load(it history.Item) error {
	s, err := decode(it.Name, it.Data)
	if err == nil {
		t.load(s, false)
	}
	return err
}

func (t *Table) load(s stored, unsaved bool) {
	m := s.summary
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName[m.name] != nil {
		return
	}
	t.byName[m.name] = m
	t.indexLocked(m)
	t.noteUncatalogedLocked()
	if unsaved || t.unsaved[m.name] != nil { // or it was spilled
		t.changedLocked(m)
	}
	growth := t.attachLocked(m, s.source)
	m.emitter.millis = max(m.emitter.millis, s.heardMillis)
	growth += t.assignLocked(m)
	t.listOf(m).insert(m)
	t.refreshLocked(m, time.Now().UnixMilli())
	t.resizeLocked(m, growth)
}

// NoteCataloged says that the catalog has summaries that were not loaded.
func (t *Table) NoteCataloged() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cataloged = true
	t.inCatalog = nil
}

// HasCataloged reports whether some summaries may be only in the catalog.
func (t *Table) HasCataloged() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cataloged
}

// Locate says where to find a summary that is not in memory. It returns the encoded summary if that
// was evicted and is not saved yet, or sets cataloged if it may be in the catalog on disk. If it
// returns neither, the summary is in memory or does not exist.
func (t *Table) Locate(name string) (unsaved *history.Item, cataloged bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.cataloged || t.byName[name] != nil {
		return nil, false
	}
	it := t.unsaved[name]
	if it == nil || it.Data == nil {
		return nil, it == nil
	}
	spilled := *it
	spilled.Name = name
	return &spilled, false
}

// Spilled returns the summaries that are neither in memory nor saved.
func (t *Table) Spilled() (items []history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, it := range t.unsaved {
		if it != nil && it.Data != nil {
			items = append(items, *it)
			items[len(items)-1].Name = name
		}
	}
	return items
}

// Forget erases a stored summary that is damaged. Later summaries of
// unknown sessions may then be incomplete.
func (t *Table) Forget(it history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetLocked(it.Name, PlaceOf(it.At), it.Millis)
}
