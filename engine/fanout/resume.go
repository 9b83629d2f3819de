package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// Resume continues all sessions in arrival order after one event (R276). If the
// buffers no longer hold that event, everything held is replayed.
type Resume struct {
	// Last is the last event that the peer received.
	Last From
	// Unordered, if set, reports whether Last, held at the given log position, may
	// have been sent out of arrival order. If so, it says nothing about other
	// sessions and everything held is replayed. It is called inside Subscribe.
	Unordered func(stream.Pos) bool
	// Sessions, unless empty, are the only sessions that the selector can match.
	// Gaps in others are not reported. Shared, immutable.
	Sessions []string
}

// planResume fills t, or moves the member back in the log where that still
// holds all that the peer has missed.
func (m *Member) planResume(t *task, r *Resume) {
	buffers, h := m.set.buffers, t.sub.from
	at := buffers.Locate(r.Last.Session, r.Last.After)
	if at == 0 || at >= h || r.Unordered != nil && r.Unordered(at) {
		t.merge = buffers.Merge(1, h, r.Sessions)
		// The peer's position decides more exactly whether this session has a gap.
		t.merge.Include(r.Last.Session)
		if _, exhausted, earliest := buffers.Start(r.Last.Session, r.Last.After, h); exhausted {
			t.from = append(t.from, resume{name: r.Last.Session, exhausted: true, earliest: earliest})
		}
		return
	}
	// Higher positions of the named session that arrived earlier (R165).
	t.add(buffers, r.Last, at+1)
	// Subscriptions share the cursor, so only a first one may move it back.
	alone := len(m.subs) == 1 && m.replies.count() == 0 && !m.finite
	if alone && at+1 >= m.set.log.Oldest() {
		t.sub.from, m.cursor = at+1, at+1
		return
	}
	t.merge = buffers.Merge(at+1, h, r.Sessions)
}

// mergeStep appends the next entry or gap of t.merge and returns its cost in
// entries.
func (m *Member) mergeStep(t *task, b *Batch) int {
	step, ok := t.merge.Next()
	switch {
	case !ok:
		t.merge = nil
	case step.Gap:
		m.appendGap(b, t.sub, step.Session, step.Earliest)
	case step.Entry != nil && t.sub.Selector.Match(step.Entry.Event):
		m.appendEntry(b, step.Entry, t.sub, false)
	}
	const scansPerEntry = 32
	return 1 + step.Scanned/scansPerEntry
}
