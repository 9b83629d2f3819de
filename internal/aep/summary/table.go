package summary

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Table is the table of one fleet's summaries. Any goroutine.
type Table struct {
	// Immutable after construction.
	set    *Set
	fleet  string
	forgot func(shareBytes int64)

	loss atomic.Pointer[loss] // of this fleet alone, or nil

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	byName   map[string]*summary
	byPerson map[string]*person
	people   people
	claims   map[string]struct{} // the claimed sessions, with or without a summary
	emitters map[string]*emitter // by source
	changes  changes
	bytes    int64
	// The indexes are nil until a list needs them.
	inMemory  *memoryIndex
	inCatalog *CatalogIndex
	searched  bool // a list with a filter has read the table
	oversized bool // summaries have expired since the maps were made
	// prefetched keeps the compiler from dropping the reads of Prefetch.
	prefetched int64
	// The latest write to a summary that was dropped for room.
	forgottenBatch  uint64
	forgottenMillis int64

	// unsaved has the sessions that the next checkpoint must save. The value is nil if the
	// summary is in memory, its encoded item if it was evicted, and an item without Data if it
	// was erased.
	unsaved   map[string]*history.Item
	cataloged bool // some summaries may be only in the catalog
	// loadedOwners has the ownerships that were read from the catalog, until their summaries change.
	loadedOwners map[string]*loadedOwner
	loadedBytes  int64 // of all that was put into that map
}

// Write is an event on its way into the log.
type Write struct {
	// Event is borrowed until return, because it is a part of a log entry. A summary keeps a clone.
	Event *aep.Event
	// Stored is its place in the history, or zero without one.
	Stored  Place
	Pos     stream.Pos // the live log's next position
	Millis  int64      // when it was stored
	KnownID bool       // the fleet has its id; see [Origin.CountsByID]
	Stamp   history.Stamp
}

// Added says what an event has done to its summary.
type Added struct {
	IsNew bool // it is no resend
	Began bool // it has begun a session in a fleet with owners
	// Repeats says that the event is an agent's question with the id of an earlier one that is
	// unanswered or was closed recently. Open is the earlier question, if it is unanswered and the
	// summary has its text.
	Repeats bool
	Open    *aep.Event
	WasOpen bool // the earlier one is open
	// Ended says that the event's position is at or before its session's end, so the event
	// changes no state. That end was stored at EndedMillis or earlier.
	Ended       bool
	EndedMillis int64
	// Usage is its change to the totals over time, or nil.
	Usage *usage.Change
}

// Add adds an event to its session's summary, unless a checkpoint had it there already.
func (t *Table) Add(w Write) (added Added) {
	if t.apply(w, &added) {
		t.Fit()
	}
	return added
}

// apply folds an event into its session's summary, and reports whether the table has grown.
//
// An event can come a second time in two ways, and each has its own guard:
//   - A starting relay reads a record that the summary already includes. The record's
//     place in the history shows that, and apply changes nothing.
//   - A publisher resends the event, which is then stored at a new place. The event's
//     position or id shows that, and it adds nothing to the count of events or to the
//     usage (SUMMARY-2).
func (t *Table) apply(w Write, added *Added) (grown bool) {
	ev := w.Event
	at := w.Stored
	millis := w.Millis
	durable := at != Place{}
	if !durable {
		// Without a history, the position in the live log orders the writes.
		at.Batch = uint64(w.Pos)
	}
	// This parses the event's data, so it comes before the lock that all loops share.
	used := usageOf(ev)
	model := modelOf(ev, used)
	t.mu.Lock()
	defer t.mu.Unlock()
	m, state := t.byName[ev.Session()], ""
	// Skip an event that the summary already includes. A starting relay replays the history from
	// where the last checkpoint began, but saving takes time, so a summary can be newer. If the
	// checkpoint began at batch 100 and the summary was saved at 103, batches 101 to 103 are read
	// again, and their usage would count twice (SUMMARY-1).
	if m != nil && durable && at.Compare(m.written) <= 0 {
		return false
	}
	// A later epoch of a kept question's session is a new question under a key that has become free
	// (R5025). It may have another owner, whose events the old summary would refuse.
	if m != nil && aep.IsKeptSession(m.name) && m.highest().Epoch < ev.Epoch() {
		t.removeLocked(m)
		m = nil
	}
	stamped := w.Stamp != history.Unstamped
	// Two people can begin the same session at once, on two event loops or nodes, and both be
	// admitted. The event that is stored first decides who owns the session. The other person's
	// events must not add a question to the owner's session or change its state (R1712).
	if stamped && t.isFromNonOwnerLocked(ev, w.Stamp) {
		return false
	}
	if m == nil {
		m = newSummary(ev.Session())
		if stamped {
			m.own(ev.Owner())
			added.Began = true
		}
		m.Extent = Extent{First: at.Batch, Forgotten: t.forgottenBatch}
		m.written.Index = t.set.serial.Add(1)
		t.byName[m.name] = m
	} else {
		state, m.since = m.stateAt(millis)
		t.listOf(m).remove(m)
	}
	if !durable {
		at.Index = m.written.Index // tells apart the sessions that two loops write at once
	} else {
		m.noteZone(at.Batch)
		t.changedLocked(m)
	}
	// Whether events were lost before this one, and whether it repeats a question, are
	// judged by the summary as it is before m.add.
	m.suspect = t.suspectsLocked(m, ev, millis)
	m.noteEarlierQuestion(ev, added)
	if !m.origin.reports && !m.endedAt.Less(PositionOf(ev)) {
		// The event's position is at or before its session's end, so it changes no state. That is
		// right for a late event. But a job that runs again without raising its epoch looks the
		// same, and its questions would never be listed. So tell the caller, the hub, which checks
		// for that case and warns.
		added.Ended, added.EndedMillis = true, m.since
	}
	asked, events := len(m.questions()), m.events
	latest := m.add(ev, at, w.KnownID)
	if added.Began {
		m.noteOwnership(ev, w.Stamp)
	}
	m.clearIncomplete(ev, latest)
	growth := t.hearSessionLocked(m, ev, latest, millis)
	added.IsNew = m.events > events
	if events == 0 {
		t.indexLocked(m)
		// A tool may report the same work through the adapter and through OpenTelemetry, as two
		// sessions. If this is the adapter session's first event, usage that the OpenTelemetry
		// session has already reported moves to this session's project, person and agent (R2302).
		if moves, otel := adopt(t.byName, m); otel != nil {
			added.Usage = &usage.Change{Moves: moves}
			t.changedLocked(otel)
		}
	}
	// Sessions that report the same work (through the adapter and through OpenTelemetry) must be in
	// memory together to count their usage once. If summaries can be on disk, the caller loads them
	// before a session's first event, and before each event with usage. Remembering that they are
	// loaded saves later events a query; see MayLackPair.
	m.hasPair = m.hasPair || events == 0 || used != aep.Usage{}
	if added.IsNew {
		model = m.learnModel(ev, used, model, latest)
		grown := m.count(ev, used)
		if used != (aep.Usage{}) {
			if added.Usage == nil {
				added.Usage = new(usage.Change)
			}
			added.Usage.Spent = spendingOf(m, ev, grown, spend(t.byName, m, model, grown, usage.DayOf(millis)))
		}
	}
	m.pos = w.Pos
	m.millis = max(m.millis, millis)
	m.hasRow, m.wasHeard = true, true
	if m.state() != state {
		m.since = millis
	}
	m.moved = false
	growth += t.assignLocked(m)
	t.listOf(m).push(m)
	t.noteLocked(m, len(m.questions()) != asked || added.WasOpen)
	return t.resizeLocked(m, growth)
}

// resizeLocked updates the table's memory accounting for the new size of m, plus growth: the bytes
// added to its records of event sources and people. It reports whether the table has grown.
func (t *Table) resizeLocked(m *summary, growth int64) bool {
	size := m.bytes()
	growth += size - int64(m.size)
	m.holder.bytes += size - int64(m.size)
	m.size = int32(size)
	t.rankLocked(m.holder)
	if growth != 0 {
		t.bytes += growth
		t.set.used.Add(growth)
	}
	return growth > 0
}

// shrink evicts summaries while this fleet's table uses more than share bytes and all tables
// together are over their limit. Each time, it takes one from the person whose summaries use the
// most memory; people who use up to ModestBytes count as equal.
func (t *Table) shrink(share int64) {
	questions := 0
	t.mu.Lock()
	for t.bytes > share && t.set.exceeded() {
		m := t.people.oldest()
		questions += len(m.questions())
		t.evictLocked(m)
	}
	t.mu.Unlock()
	if questions > 0 {
		t.forgot(share)
	}
}

func (t *Table) removeLocked(m *summary) {
	t.listOf(m).remove(m)
	delete(t.byName, m.name)
	if t.inMemory != nil && t.inMemory.noteObsolete() {
		t.inMemory = nil
	}
	delete(t.loadedOwners, m.name)
	freed := int64(m.size) + t.releaseLocked(m.emitter) + t.unassignLocked(m)
	t.bytes -= freed
	t.set.used.Add(-freed)
	if m.hasRow {
		t.noteLocked(m, m.waits())
	}
}

// Delete removes a session's summary. marker is where the record of the deletion is stored in the
// history on disk, or zero without a history. A summary that was written after that record is kept:
// it came from a checkpoint, and belongs to a new session of the same name.
func (t *Table) Delete(name string, marker Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m == nil || marker == (Place{}) || m.written.Compare(marker) < 0 {
		t.eraseLocked(name)
	}
	t.noteAdoptedLocked(name, marker)
}

// Clear empties the table, and leaves its checkpoint alone.
func (t *Table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.discardLocked()
	t.cataloged = false
	t.set.used.Add(-t.bytes)
	clear(t.byName)
	t.inMemory, t.inCatalog = nil, nil
	clear(t.emitters)
	t.loadedOwners, t.loadedBytes = nil, 0
	clear(t.byPerson)
	t.people = nil
	t.bytes = 0
	t.forgottenBatch = 0
	t.forgottenMillis = 0
	t.changes = changes{all: true}
}

// ExtentOf returns where a session's events are in the history, and whether its summary is in
// memory.
func (t *Table) ExtentOf(name string) (x Extent, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil {
		return Extent{Forgotten: t.forgottenBatch}, false
	}
	return m.Extent.clone(), true
}

// Description returns a session's summary if the filter matches all its events (R846).
func (t *Table) Description(name string, filter *aep.Filter) (d Description, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !filter.MatchCommon(name, m.common) {
		return d, false
	}
	d = Description{name, m.events, m.highest(), m.last, m.contentAt(now)}
	return d, true
}

// presence returns what appendPresence needs, on the same condition as Description.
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
}

// Each calls visit, under the table's lock, for each summary in memory for which the filter matches
// all of the session's events. With onlyWaiting, it skips sessions without an unanswered question.
// It returns the history batch and the time of the latest write to any summary that was lost for
// lack of room or through damage.
func (t *Table) Each(filter *aep.Filter, onlyWaiting bool, visit func(LastWrite)) (batch uint64, millis int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if names := filter.Sessions(); names != nil && len(names) < len(t.byName) {
		for _, name := range names {
			if m := t.byName[name]; m != nil && (m.waits() || !onlyWaiting) && filter.MatchCommon(m.name, m.common) {
				visit(m.lastWrite())
			}
		}
		return t.forgottenBatch, t.forgottenMillis
	}
	for _, p := range t.people {
		for _, l := range p.all() {
			for m := l.newest; m != nil && (m.waits() || !onlyWaiting); m = m.older {
				if filter.MatchCommon(m.name, m.common) {
					visit(m.lastWrite())
				}
			}
		}
	}
	return t.forgottenBatch, t.forgottenMillis
}
