package summary

import (
	"iter"
	"slices"
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
)

// memoryIndex is the index of the summaries in memory. Of each entry, only the session's name
// is reliable; the rest may be out of date.
type memoryIndex struct {
	index
	filled sync.Once
}

// Matching yields the summaries in memory for which the filter matches all of the session's
// events. They come in no particular order, and some may come twice. It calls pause before each
// block of the index. Neither pause nor the body of the caller's range loop runs under the
// table's lock. Do not call it on an event loop.
func (t *Table) Matching(filter *aep.Filter, pause func()) iter.Seq[LastWrite] {
	return func(yield func(LastWrite) bool) {
		sets := filter.Candidates()
		x, blocks := t.indexMemory(sets != nil)
		for number := range blocks {
			pause()
			b := t.blockOf(x, number)
			for _, offset := range b.candidates(filter, sets) {
				w, ok := t.LastWriteOf(b.entries[offset].Session, filter)
				if ok && !yield(w) {
					return
				}
			}
		}
	}
}

// indexMemory returns the index of the summaries in memory, and its number of blocks.
func (t *Table) indexMemory(forFilter bool) (_ *index, blocks int) {
	t.mu.Lock()
	t.searched = t.searched || forFilter
	if t.inMemory == nil {
		t.inMemory = new(memoryIndex)
	}
	x := t.inMemory
	t.mu.Unlock()
	x.filled.Do(func() { t.fill(&x.index) })
	t.mu.Lock()
	defer t.mu.Unlock()
	return &x.index, len(x.blocks)
}

func (t *Table) fill(x *index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := 0
	for _, m := range t.byName {
		x.add(m.lastWrite(), m.common)
		seen++
		if seen%blockSessions == 0 {
			t.mu.Unlock()
			t.mu.Lock() // after writers have had their turn
		}
	}
}

// indexLocked adds a new or newly loaded summary to the index of memory, if there is one.
func (t *Table) indexLocked(m *summary) {
	if t.inMemory != nil {
		t.inMemory.add(m.lastWrite(), m.common)
	}
}

func (m *summary) lastWrite() LastWrite { return LastWrite{m.name, m.written, m.pos, m.millis} }

// LastWriteOf describes a summary in memory, if the filter matches all its events.
func (t *Table) LastWriteOf(name string, filter *aep.Filter) (w LastWrite, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return w, false
	}
	return m.lastWrite(), true
}

// Forgotten returns the batch and the time of the latest write that the table has forgotten.
func (t *Table) Forgotten() (batch uint64, millis int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.forgottenBatch, t.forgottenMillis
}

// Newest keeps the Count latest of the writes that it is given, and one for each session.
type Newest struct {
	Count int

	writes []LastWrite
	floor  Place // at least Count sessions were written here or later
}

// Add takes a write.
func (n *Newest) Add(w LastWrite) {
	if w.At.Compare(n.floor) < 0 {
		return
	}
	n.writes = append(n.writes, w)
	if len(n.writes) > 2*n.Count {
		n.Sorted()
	}
}

// Sorted returns the writes, the latest first.
func (n *Newest) Sorted() []LastWrite {
	slices.SortFunc(n.writes, func(a, b LastWrite) int { return b.At.Compare(a.At) })
	seen := make(map[string]bool, len(n.writes))
	n.writes = slices.DeleteFunc(n.writes, func(w LastWrite) bool {
		repeated := seen[w.Session]
		seen[w.Session] = true
		return repeated
	})
	if len(n.writes) >= n.Count {
		n.writes = n.writes[:n.Count]
		n.floor = n.writes[n.Count-1].At
	}
	return n.writes
}
