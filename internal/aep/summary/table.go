package summary

import (
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Table is the table of one fleet's summaries. Any goroutine.
type Table struct {
	// Immutable after construction.
	set    *Set
	fleet  string
	forgot func(shareBytes int64)

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	byName map[string]*summary
	lists
	claims   map[string]struct{} // the claimed sessions, with or without a summary
	emitters map[string]*emitter // by source
	changes  changes
	bytes    int64
	// The latest write to a summary that was dropped for room.
	forgottenBatch  uint64
	forgottenMillis int64
	lossAt          Place // the end of the latest batch that the history has lost
}

// Write is an event on its way into the log.
type Write struct {
	Event *aep.Event
	// Stored is its place in the history, or zero without one.
	Stored  Place
	Pos     stream.Pos // the live log's next position
	Millis  int64      // when it was stored
	KnownID bool       // the fleet has its id; see [origin.countsByID]
}

// Add adds an event to its session's summary.
func (t *Table) Add(w Write) {
	if t.apply(w) && t.set.exceeded() {
		t.set.makeRoom(t)
	}
}

// apply reports whether the table has grown.
func (t *Table) apply(w Write) (grown bool) {
	ev, at, millis := w.Event, w.Stored, w.Millis
	durable := at != Place{}
	if !durable {
		at.Batch = uint64(w.Pos)
	}
	used := usageOf(ev)
	t.mu.Lock()
	defer t.mu.Unlock()
	m, state := t.byName[ev.Session()], ""
	if m == nil {
		m = newSummary(ev.Session())
		m.Extent = Extent{First: at.Batch, Forgotten: t.forgottenBatch}
		m.written.Index = t.set.serial.Add(1)
		t.byName[m.name] = m
	} else {
		state, m.since = m.stateAt(millis)
		t.listOf(m).remove(m)
	}
	if !durable {
		at.Index = m.written.Index // tells apart the sessions that two loops write at once
	}
	asked, events := len(m.questions()), m.events
	growth := t.hearSessionLocked(m, ev, m.add(ev, at, w.KnownID), millis)
	if m.events > events {
		m.count(ev, used)
	}
	m.pos = w.Pos
	m.millis = max(m.millis, millis)
	m.hasRow, m.wasHeard = true, true
	if m.state() != state {
		m.since = millis
	}
	t.listOf(m).push(m)
	t.noteLocked(m, len(m.questions()) != asked)
	size := m.bytes()
	growth += size - int64(m.size)
	m.size = int32(size)
	if growth != 0 {
		t.bytes += growth
		t.set.used.Add(growth)
	}
	return growth > 0
}

// shrink drops the least recently written summaries while the table is over its share.
// Those with an open question or a claim go last.
func (t *Table) shrink(share int64) {
	questions := 0
	t.mu.Lock()
	for t.bytes > share && t.set.exceeded() {
		m := t.oldestLocked()
		questions += len(m.questions())
		t.forgottenBatch = max(t.forgottenBatch, m.written.Batch)
		t.forgottenMillis = max(t.forgottenMillis, m.millis)
		t.removeLocked(m)
	}
	t.mu.Unlock()
	if questions > 0 {
		t.forgot(share)
	}
}

func (t *Table) removeLocked(m *summary) {
	t.listOf(m).remove(m)
	delete(t.byName, m.name)
	freed := int64(m.size) + t.releaseLocked(m.emitter)
	t.bytes -= freed
	t.set.used.Add(-freed)
	if m.hasRow {
		t.noteLocked(m, m.waits())
	}
}

func (t *Table) Delete(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil {
		t.removeLocked(m)
	}
}

func (t *Table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.set.used.Add(-t.bytes)
	clear(t.byName)
	clear(t.emitters)
	t.lists = lists{}
	t.bytes, t.forgottenBatch, t.forgottenMillis, t.changes = 0, 0, 0, changes{all: true}
}

// ExtentOf also reports whether the session has a summary.
func (t *Table) ExtentOf(name string) (x Extent, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil {
		return Extent{Forgotten: t.forgottenBatch}, false
	}
	return Extent{m.First, m.Forgotten, slices.Clone(m.late)}, true
}

// Digest returns a session's summary if the filter matches all its events (R846).
func (t *Table) Digest(name string, filter *aep.Filter) (d Digest, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return d, false
	}
	d = Digest{name, m.events, m.highest(), m.last, m.contentAt(now)}
	return d, true
}

// presence returns what appendPresence needs, on the same condition as digest.
func (t *Table) presence(name string, filter *aep.Filter) (c content, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return c, false
	}
	_, since := m.stateAt(now)
	stale, _ := t.staleLocked(m, now)
	return content{stale: stale, since: since / 1000, heard: m.heard(now), incomplete: t.isIncomplete(m)}, true
}

// HighestSeq returns the seq of a session's highest position, or 0.
func (t *Table) HighestSeq(name string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil {
		return m.highest().Seq
	}
	return 0
}

// LastWrite describes the latest write to a summary.
type LastWrite struct {
	Session string
	At      Place
	Pos     stream.Pos // in the live log, or a little earlier
	Millis  int64
	Waits   bool // the session has an open question
}

// Each visits, under the lock, the summaries of which the filter matches all events.
// It returns the batch and the time of the latest write that the table has forgotten.
func (t *Table) Each(filter *aep.Filter, onlyWaiting bool, visit func(LastWrite)) (batch uint64, millis int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.all() {
		for m := l.newest; m != nil && (m.waits() || !onlyWaiting); m = m.older {
			if filter.MatchCommon(m.name, m.common) {
				visit(LastWrite{m.name, m.written, m.pos, m.millis, m.waits()})
			}
		}
	}
	return t.forgottenBatch, t.forgottenMillis
}
