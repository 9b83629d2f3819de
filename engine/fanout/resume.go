package fanout

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
)

// scansPerEntry converts session.Step.Scanned into the unit of feedEntries: scanning this many
// items is counted like testing one entry.
const scansPerEntry = 32

// Resume continues all sessions in arrival order after one event (R276). If the
// buffers no longer hold that event, everything held is replayed.
type Resume struct {
	// Last is the last event that the peer received.
	Last From
	// Unordered, if set, reports whether Last (the client's last event), found at the given log
	// position, may have been sent out of arrival order. If so, Last does not show how far the
	// client got in other sessions, and everything in the buffers is replayed. It is called
	// inside Subscribe.
	Unordered func(stream.Pos) bool
	// Sessions, unless empty, are the only sessions that the selector can match.
	// Gaps in others are not reported. Shared, immutable.
	Sessions []string
	// Kinds, unless empty, are the only kinds of events that the selector can match; see
	// [session.KindedEvent]. Shared, immutable.
	Kinds [][]uint64
}

// planResume prepares t to replay what the peer has missed since r.Last. If the log still holds
// all of that, and the member has no other subscription or waiting reply, it can move the
// member's cursor back instead, which is cheaper than merging the session buffers.
func (m *Member) planResume(t *task, r *Resume) {
	at, isExpired := t.locate(r)
	h := t.sub.from
	if at == 0 || at >= h || (r.Unordered != nil && r.Unordered(at)) {
		t.beginMerge(1, r)
		// The peer's position decides more exactly whether this session has a gap.
		t.merge.Include(r.Last.Session)
		t.add(r.Last, h)
		for i := range t.from {
			t.from[i].replay = session.Replay{} // the merge delivers the entries
		}
		return
	}
	// Higher positions of the named session that arrived earlier (R165).
	if !isExpired {
		t.add(r.Last, at+1)
	}
	// A member's subscriptions share one cursor, so it may move back only if this is the only
	// subscription.
	alone := len(m.subs) == 1 && m.replies.count() == 0 && !m.finite
	lossSince := slices.ContainsFunc(t.sources, func(b *session.Buffers) bool { return b.LastLoss() > at })
	if alone && !lossSince && at+1 >= m.set.log.Oldest() {
		t.sub.from, m.cursor = at+1, at+1
		return
	}
	t.beginMerge(at+1, r)
}

// beginMerge makes t replay the session buffers merged in arrival order. It skips the entries
// that the selector cannot match, and the gaps (lost events) in sessions that the reader has no
// permission to know of.
func (t *task) beginMerge(from stream.Pos, r *Resume) {
	interest := session.Interest{Entries: t.candidates}
	if keyed, ok := t.permit.(Selector); ok {
		interest.Gaps = keyed.Candidates()
	}
	t.merge = session.MergeAll(t.sources, from, t.sub.from, r.Sessions)
	t.merge.OfKinds(r.Kinds)
	t.merge.Narrow(interest)
}

// mergeStep appends the next entry or gap of t.merge and returns its cost in
// entries.
func (m *Member) mergeStep(t *task, b *Batch) int {
	step, ok := t.merge.Next()
	cost := 1 + step.Scanned/scansPerEntry
	switch {
	case !ok:
		t.merge = nil
	case step.Gap:
		cost += m.reportGap(t, b, &resume{name: step.Session, after: stream.Sequence{Seq: -1}, exhausted: true, earliest: step.Earliest})
	case step.Entry != nil:
		m.replayEntry(t, b, step.Entry)
	}
	return cost
}
