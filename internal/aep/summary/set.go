package summary

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

const (
	// The history's index and the summaries together may use memory equal to 1/summaryShare of the
	// history's size. For the demo's sessions, the index takes about 1.7 % of that size, and the
	// summaries 4.4 %.
	summaryShare    = 16
	minSummaryBytes = 8 << 20
	// MinShareBytes is the smallest share of the summaries' memory that a fleet gets.
	// [Table.TrimTo] may still reduce a table below it.
	MinShareBytes = 256 << 10
)

// Set holds every fleet's table of session summaries, and the memory budget that they share. A
// fleet may use whatever the others leave free, and is guaranteed an equal share (R845). Any
// goroutine may use it.
type Set struct {
	urgent chan struct{} // holds one signal: a question has opened or closed
	plan   memory.Plan   // set before use

	// Atomic.
	tables                         atomic.Pointer[[]*Table] // its elements never change
	historyBytes, indexBytes, used atomic.Int64
	serial                         atomic.Uint32
	spilled, maxAgeMillis          atomic.Int64
	evicted, reloaded              atomic.Int64
	keeps                          atomic.Uint32 // a Keeping
	loss                           atomic.Pointer[loss]
	watched                        atomic.Bool
}

func NewSet() *Set {
	s := &Set{urgent: make(chan struct{}, 1)}
	s.tables.Store(new([]*Table))
	s.loss.Store(new(loss))
	return s
}

// NewTable adds a fleet's table of session summaries. fleet is the name that the session list shows
// for it, or "" for none. forgot is called when summaries with unanswered questions are evicted
// because the fleet is over its share of memory. One goroutine at a time.
func (s *Set) NewTable(fleet string, forgot func(shareBytes int64)) *Table {
	t := &Table{set: s, fleet: fleet, forgot: forgot, byName: map[string]*summary{}, emitters: map[string]*emitter{}}
	t.byPerson = map[string]*person{}
	t.unsaved = map[string]*history.Item{}
	s.tables.Store(new(append(s.all(), t)))
	return t
}

// Remove takes a table out of the set; its memory counts until it is cleared. It must not
// overlap NewTable.
func (s *Set) Remove(t *Table) {
	others := slices.DeleteFunc(slices.Clone(s.all()), func(other *Table) bool { return other == t })
	s.tables.Store(&others)
}

func (s *Set) all() []*Table { return *s.tables.Load() }

// Begin prepares the set, whose tables are empty, for a history that keeps events for
// maxAge, or for ever if that is 0.
func (s *Set) Begin(keeping Keeping, maxAge time.Duration) {
	s.keeps.Store(uint32(keeping))
	s.maxAgeMillis.Store(maxAge.Milliseconds())
	s.ForgetLosses()
}

func (s *Set) keeping() Keeping { return Keeping(s.keeps.Load()) }

// Scratch returns an empty temporary table, into which summaries from disk can be loaded for
// reading. It inherits t's record of lost events, so that it flags the same summaries as
// incomplete. It does not count against t's memory budget.
func (t *Table) Scratch() *Table {
	set := NewSet()
	set.loss.Store(new(t.latestLoss()))
	return set.NewTable(t.fleet, nil)
}

// Scratch returns an empty set with the same limit.
func (s *Set) Scratch() *Set {
	scratch := NewSet()
	scratch.plan = s.plan
	scratch.SetHistoryBytes(s.historyBytes.Load())
	return scratch
}

// Fit drops summaries until the set is within its limit. Call it after loading.
func (t *Table) Fit() {
	if t.set.exceeded() {
		t.set.makeRoom(t)
	}
}

// Bytes estimates the memory of all summaries.
func (s *Set) Bytes() int64 { return s.used.Load() }

// SetHistoryBytes gives the size of the history, from which the limit follows.
func (s *Set) SetHistoryBytes(n int64) { s.historyBytes.Store(n) }

// SetIndexBytes gives the memory of the history's index, which counts against the limit.
func (s *Set) SetIndexBytes(n int64) { s.indexBytes.Store(n) }

// FitMemory keeps the limit within a budget of the plan. Call it before any other method.
func (s *Set) FitMemory(plan memory.Plan) { s.plan = plan }

// Limit returns the most bytes that all summaries may take.
func (s *Set) Limit() int64 {
	return s.plan.Fit(max(s.historyBytes.Load()/summaryShare-s.indexBytes.Load(), minSummaryBytes))
}

// IsMemoryBound reports whether the memory limit decides [Set.Limit], so that a larger history
// would not raise it.
func (s *Set) IsMemoryBound() bool { return s.plan.Limited() && s.Limit() >= s.plan.Budget }

// NoteReloaded counts a summary that was loaded on demand.
func (s *Set) NoteReloaded() { s.reloaded.Add(1) }

// Reloaded returns how many summaries were loaded on demand.
func (s *Set) Reloaded() int64 { return s.reloaded.Load() }

// Evicted returns how many summaries have left memory for the catalog.
func (s *Set) Evicted() int64 { return s.evicted.Load() }

func (s *Set) exceeded() bool { return s.used.Load() > s.Limit() }

// makeRoom shrinks the tables that are over their share, first the one that has grown.
func (s *Set) makeRoom(grown *Table) {
	all := s.all()
	share := max(s.Limit()/int64(len(all)), MinShareBytes)
	grown.shrink(share)
	for i := 0; i < len(all) && s.exceeded(); i++ {
		all[i].shrink(share)
	}
}

// NoteChanges turns the tracking of changed sessions on or off, and reports whether the setting has
// changed. Turn it on before reading the rows of the session list. One goroutine at a time.
func (s *Set) NoteChanges(on bool) (changed bool) {
	if s.watched.Swap(on) == on {
		return false
	}
	if !on {
		for _, t := range s.all() {
			t.mu.Lock()
			t.changes = changes{}
			t.mu.Unlock()
		}
	}
	return true
}

// UrgentChanges is signalled when a table has a change that must not wait for the tick.
func (s *Set) UrgentChanges() <-chan struct{} { return s.urgent }

// IsWatched reports whether changes are noted.
func (s *Set) IsWatched() bool { return s.watched.Load() }
