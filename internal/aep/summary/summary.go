package summary

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Limits of one summary. Beyond each, the two earliest ranges become one.
const (
	maxSeenRanges = 32
	maxLateRanges = 8
)

// summaryOverhead is a summary's share of its map, and the allocator's rounding, as
// measured with the demo's sessions.
const summaryOverhead = 80

// summary is what the relay remembers of a session outside the buffers (R843).
// Guarded by its table's mu.
type summary struct {
	name         string
	holder       *person
	older, newer *summary // in a list of the holder

	sessionState
	common aep.Common
	agent  string // of the last event
	events int    // distinct positions, or ids (R1242)
	seen   []seenRange
	last   Place // of the event with the highest position, in a history

	// Of the latest write.
	written Place
	pos     stream.Pos // in the live log, or a little earlier
	millis  int64

	emitter  *emitter
	since    int64 // when the state last changed, in Unix milliseconds
	unsaved  bool  // it has changed since the last checkpoint
	began    bool  // its lowest position is the session's beginning
	suspect  bool  // see Table.isIncomplete
	claim    claimState
	inWindow bool // its list's sweep has reached it, so it may have a row; see rowWalk
	moved    bool // a claim has put it ahead of summaries that may have been written later
	hasPair  bool // the sessions that are paired with it, if any, are in memory
	hasRow   bool
	wasHeard bool  // at the last sweep or write
	size     int32 // bytes() after the latest write

	// In Unix milliseconds, or 0. Only this process knows them.
	releasedMillis int64 // when its last claim ended
	expiryMillis   int64 // when a question of its latest row expires
	staleMillis    int64 // see allStaleFrom
	keptMillis     int64 // when a relay last found the agent of this old summary alive

	Extent
}

func newSummary(session string) *summary {
	return &summary{name: strings.Clone(session), sessionState: sessionState{activity: newActivity(session)}}
}

// Place is the part of a cursor that orders events.
type Place struct {
	Batch uint64
	Index uint32
}

func PlaceOf(c history.Cursor) Place { return Place{c.Batch, c.Index} }

func (p Place) cursor() history.Cursor { return history.Cursor{Batch: p.Batch, Index: p.Index} }

// Compare orders two places.
func (p Place) Compare(q Place) int {
	return cmp.Or(cmp.Compare(p.Batch, q.Batch), cmp.Compare(p.Index, q.Index))
}

// seenRange is the positions from one to another, both included.
type seenRange struct{ from, to stream.Sequence }

// add updates the summary with an event, whose storage location is at. It reports whether the
// event's epoch and sequence number are the session's highest so far. knownID says that the event's
// id was seen before; it matters only for an OpenTelemetry session, which detects resends by id.
func (m *summary) add(ev *aep.Event, at Place, knownID bool) (latest bool) {
	position := PositionOf(ev)
	if m.events == 0 {
		m.common = aep.CommonOf(ev)
	} else {
		m.common = m.common.With(ev)
	}
	latest = m.events == 0 || m.highest().Less(position)
	if latest {
		m.last = at
		if m.agent != ev.Agent() {
			m.agent = strings.Clone(listedAgent(ev))
		}
	} else {
		m.noteLate(at.Batch)
	}
	if !m.origin.reports {
		m.sessionState.add(ev, m.see(position), latest)
	} else if !m.seeReport(position, knownID) {
		m.sessionState.add(ev, false, latest)
	}
	m.written = at
	m.staleMillis = 0
	return latest
}

func listedAgent(ev *aep.Event) string {
	return termsafe.Truncate(ev.Agent(), maxListedAgentBytes, "...")
}

func (m *summary) highest() stream.Sequence { return m.seen[len(m.seen)-1].to }

func (m *summary) noteLate(batch uint64) {
	n := len(m.late)
	if n > 0 && m.late[n-1].to == m.written.Batch {
		m.late[n-1].to = batch
		return
	}
	m.late = append(m.late, batchRange{batch, batch})
	if n == maxLateRanges {
		m.late[1].from = m.late[0].from
		m.late = slices.Delete(m.late, 0, 1)
	}
}

// see counts a position, and reports whether it had been counted before.
func (m *summary) see(at stream.Sequence) (seen bool) {
	i := sort.Search(len(m.seen), func(i int) bool { return !m.seen[i].to.Less(at) })
	if i < len(m.seen) && !at.Less(m.seen[i].from) {
		return true
	}
	m.events++
	if i > 0 && m.seen[i-1].to.Next() == at {
		i--
		m.seen[i].to = at
	} else {
		m.seen = slices.Insert(m.seen, i, seenRange{at, at})
	}
	if i+1 < len(m.seen) && at.Next() == m.seen[i+1].from {
		m.joinSeen(i)
	} else if len(m.seen) > maxSeenRanges {
		m.joinSeen(0)
	}
	return false
}

// joinSeen joins range i with the next.
func (m *summary) joinSeen(i int) {
	m.seen[i].to = m.seen[i+1].to
	m.seen = slices.Delete(m.seen, i+1, i+2)
}

func (m *summary) waits() bool { return len(m.questions()) > 0 }

// endedInFailure reports whether the session has ended, and its last run failed.
func (m *summary) endedInFailure() bool { return m.hasEnded() && m.facts.lastRun.outcome == failed }

func (m *summary) bytes() int64 {
	return int64(int(unsafe.Sizeof(*m)) + summaryOverhead + len(m.name) + len(m.common) + len(m.agent) + m.sessionState.bytes() +
		8*cap(m.zones) + cap(m.seen)*int(unsafe.Sizeof(seenRange{})) + cap(m.late)*int(unsafe.Sizeof(batchRange{})))
}
