package aepserver

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// The history's index and the summaries together get 1/summaryShare of its size.
	// For the demo's sessions they take about 1.7 % and 4.4 %.
	summaryShare    = 16
	minSummaryBytes = 8 << 20
	// minFleetSummaryBytes is the least that a fleet's share can be.
	minFleetSummaryBytes = 256 << 10
)

// summaryBudget is the memory of all fleets' summaries. A fleet may use what the
// others leave, and is sure of an equal share (R845). Any goroutine.
type summaryBudget struct {
	historyBytes, indexBytes, used atomic.Int64
	serial                         atomic.Uint32
}

func (b *summaryBudget) limit() int64 {
	return max(b.historyBytes.Load()/summaryShare-b.indexBytes.Load(), minSummaryBytes)
}

func (b *summaryBudget) exceeded() bool { return b.used.Load() > b.limit() }

// SummaryBytes estimates the memory of the sessions' summaries. Any goroutine.
func (s *Surface) SummaryBytes() int64 { return s.summaryBudget.used.Load() }

// summaries is the table of one fleet's summaries. Any goroutine.
type summaries struct {
	signals *rowSignals // immutable

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	byName                map[string]*summary
	waiting, ended, quiet summaryList         // by state; quiet has the others
	emitters              map[string]*emitter // by source
	changes               changes
	bytes                 int64
	// The latest write to a summary that was dropped for room.
	forgottenBatch  uint64
	forgottenMillis int64
}

// summaryList links summaries in the order of their latest writes.
type summaryList struct{ oldest, newest *summary }

func (l *summaryList) push(m *summary) {
	if m.older, m.newer = l.newest, nil; l.newest == nil {
		l.oldest = m
	} else {
		l.newest.newer = m
	}
	l.newest = m
}

func (l *summaryList) remove(m *summary) {
	if m.older == nil {
		l.oldest = m.newer
	} else {
		m.older.newer = m.newer
	}
	if m.newer == nil {
		l.newest = m.older
	} else {
		m.newer.older = m.older
	}
}

func (t *summaries) listOf(m *summary) *summaryList {
	switch {
	case m.hasEnded():
		return &t.ended
	case m.waits():
		return &t.waiting
	}
	return &t.quiet
}

// oldestLocked returns the least recently written summary, one with an open question
// only if there is no other.
func (t *summaries) oldestLocked() *summary {
	if q, e := t.quiet.oldest, t.ended.oldest; q != nil && e != nil && e.pos < q.pos {
		return e
	}
	return cmp.Or(t.quiet.oldest, t.ended.oldest, t.waiting.oldest)
}

// summarize adds a new entry to its session's summary. It precedes the entry's
// append, so the summaries have all that is before a cursor, and a deletion that
// removes the entry from its buffer finds it here too.
func (s *Surface) summarize(f *fleet, e *stream.Entry, ev *aep.Event) {
	knownID := aep.OnlyReports(e.Session) && f.holdsReported(e.Session, ev.Source(), ev.ID())
	if !f.summaries.add(&s.summaryBudget, e, ev, knownID, s.cfg.Events.Next(), s.storedAt(e)) || !s.summaryBudget.exceeded() {
		return
	}
	all := s.fleets.all()
	share := max(s.summaryBudget.limit()/int64(len(all)), minFleetSummaryBytes)
	s.shrinkSummaries(f, share)
	for i := 0; i < len(all) && s.summaryBudget.exceeded(); i++ {
		s.shrinkSummaries(all[i], share)
	}
}

// add reports whether the table has grown.
func (t *summaries) add(budget *summaryBudget, e *stream.Entry, ev *aep.Event, knownID bool, next stream.Pos, millis int64) (grown bool) {
	at := place{batch: uint64(next)}
	stored, durable := e.Event.(*storedEvent)
	if durable {
		at = placeOf(stored.after)
	}
	used := usageOf(ev)
	t.mu.Lock()
	defer t.mu.Unlock()
	m, state := t.byName[e.Session], ""
	if m == nil {
		m = &summary{name: strings.Clone(e.Session), story: story{activity: newActivity()}, extent: extent{first: at.batch, forgotten: t.forgottenBatch}}
		m.written.index = budget.serial.Add(1)
		t.byName[m.name] = m
	} else {
		state, m.since = m.stateAt(millis)
		t.listOf(m).remove(m)
	}
	if !durable {
		at.index = m.written.index // tells apart the sessions that two loops write at once
	}
	asked, events := len(m.questions()), m.events
	growth := t.hearSessionLocked(m, ev, m.add(ev, at, knownID), millis)
	if m.events > events {
		m.count(ev, used)
	}
	m.pos, m.millis, m.hasRow, m.wasHeard = next, max(m.millis, millis), true, true
	if m.state() != state {
		m.since = millis
	}
	t.listOf(m).push(m)
	t.noteLocked(m, len(m.questions()) != asked)
	size := m.bytes()
	growth, m.size = growth+size-int64(m.size), int32(size)
	if growth != 0 {
		t.bytes += growth
		budget.used.Add(growth)
	}
	return growth > 0
}

// shrinkSummaries drops the least recently written summaries of a fleet that is over
// its share. Those with an open question go last.
func (s *Surface) shrinkSummaries(f *fleet, share int64) {
	t, questions := &f.summaries, 0
	t.mu.Lock()
	for t.bytes > share && s.summaryBudget.exceeded() {
		m := t.oldestLocked()
		questions += len(m.questions())
		t.forgottenBatch, t.forgottenMillis = max(t.forgottenBatch, m.written.batch), max(t.forgottenMillis, m.millis)
		t.removeLocked(&s.summaryBudget, m)
	}
	t.mu.Unlock()
	if questions == 0 {
		return
	}
	if _, ok := f.lines.questions.Allow(time.Now()); ok {
		s.cfg.Log.Warn("open questions fill the memory for summaries, forgetting the oldest; end the sessions that nobody answers",
			"limit", share, "fleet", f.name)
	}
}

func (t *summaries) removeLocked(budget *summaryBudget, m *summary) {
	t.listOf(m).remove(m)
	delete(t.byName, m.name)
	freed := int64(m.size) + t.releaseLocked(m.emitter)
	t.bytes -= freed
	budget.used.Add(-freed)
	if m.hasRow {
		t.noteLocked(m, m.waits())
	}
}

func (t *summaries) delete(budget *summaryBudget, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil {
		t.removeLocked(budget, m)
	}
}

func (t *summaries) clear(budget *summaryBudget) {
	t.mu.Lock()
	defer t.mu.Unlock()
	budget.used.Add(-t.bytes)
	clear(t.byName)
	clear(t.emitters)
	t.waiting, t.ended, t.quiet = summaryList{}, summaryList{}, summaryList{}
	t.bytes, t.forgottenBatch, t.forgottenMillis, t.changes = 0, 0, 0, changes{all: true}
}

// extentOf also reports whether the session has a summary.
func (t *summaries) extentOf(name string) (x extent, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil {
		return extent{forgotten: t.forgottenBatch}, false
	}
	return extent{m.first, m.forgotten, slices.Clone(m.late)}, true
}

// digest returns a session's summary if the filter matches all its events (R846).
func (t *summaries) digest(name string, filter *aep.Filter) (d digest, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return d, false
	}
	d = digest{name, m.events, m.highest(), m.last, m.contentAt(now)}
	return d, true
}

// presence returns since and heard, on the same condition as digest.
func (t *summaries) presence(name string, filter *aep.Filter) (c content, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return c, false
	}
	_, since := m.stateAt(now)
	return content{since: since / 1000, heard: m.heard(now)}, true
}

// each visits, under the lock, the summaries of which the filter matches all events.
// It returns the batch and the time of the latest write that the table has forgotten.
func (t *summaries) each(filter *aep.Filter, onlyWaiting bool, visit func(*summary)) (batch uint64, millis int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range []*summary{t.waiting.newest, t.quiet.newest, t.ended.newest} {
		for ; m != nil && (m.waits() || !onlyWaiting); m = m.older {
			if filter.MatchCommon(m.name, m.common) {
				visit(m)
			}
		}
	}
	return t.forgottenBatch, t.forgottenMillis
}

// knows reports whether the fleet has a summary or a buffer of a session.
func (f *fleet) knows(name string) bool {
	_, ok := f.summaries.extentOf(name)
	return ok || f.buffers.Knows(name)
}
