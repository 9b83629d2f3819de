package fanout

import (
	"cmp"
	"strings"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
)

// maxPermitTries bounds the search for an entry that a Permit matches, so that a long session
// cannot hold up the loop.
const maxPermitTries = 10_000

// Permit is a reader's permission to learn that sessions exist. It limits what a replay
// reveals. A session is visible if the permit matches its name, an entry already replayed, or
// one of its 10,000 buffered entries with the highest sequence numbers. Other sessions look as
// if they had never existed. The subscription's Selector must match no event that the permit
// does not. If a Permit is also a Selector, its Candidates narrow the search for gaps.
type Permit interface {
	// Match reports whether the peer may know of the event.
	Match(stream.Event) bool
	// MatchesWholeSession reports whether it may know of all events of a session.
	MatchesWholeSession(name string) bool
}

// reveals reports whether the session is visible, and the cost in entries.
func (t *task) reveals(name string) (visible bool, cost int) {
	if t.permit == nil || t.visible[name] || t.permit.MatchesWholeSession(name) {
		return true, 0
	}
	for _, b := range t.sources {
		found, tried := b.Contains(name, maxPermitTries, t.permit.Match)
		cost += tried
		if found {
			t.markVisible(name)
			return true, cost
		}
	}
	return false, cost
}

// markVisible keeps a session visible even if it is evicted during the replay.
func (t *task) markVisible(name string) {
	if t.permit != nil && !t.visible[name] {
		t.visible[strings.Clone(name)] = true // do not retain the event's bytes
	}
}

// holders returns the sources that know a session, or else the first source.
func (t *task) holders(name string) (holders []*session.Buffers) {
	if len(t.sources) == 1 {
		return t.sources
	}
	for _, b := range t.sources {
		if b.Knows(name) {
			holders = append(holders, b)
		}
	}
	if holders == nil {
		return t.sources[:1]
	}
	return holders
}

// widen makes r replay its whole session, and report any events that the buffer has lost. It is
// used when several sets of buffers (Plan.Sources) have a session of that name, so that the
// position from which the peer resumes may belong to a different session.
func (r *resume) widen(before stream.Pos) {
	r.replay, _, _ = r.buffers.Start(r.name, stream.Sequence{Seq: -1}, before)
	if step, _ := r.buffers.Merge(1, before, []string{r.name}).Next(); step.Gap && r.after.Seq >= 0 {
		r.exhausted, r.earliest = true, step.Earliest
	}
}

// locate returns the log position of the peer's last event, or 0 if that is unknown,
// ambiguous or not permitted. An event of an expired session is found only if the peer wants
// no higher one.
func (t *task) locate(r *Resume) (at stream.Pos, isExpired bool) {
	last := r.Last
	holders := t.holders(last.Session)
	e := holders[0].Entry(last.Session, last.After)
	if e == nil && len(holders) == 1 && t.permit == nil {
		// Otherwise a peer that lacks nothing would get a gap for every expired session.
		b := holders[0]
		return cmp.Or(b.LocateExpired(last.Session, last.After), b.LocateLastOf(r.Kinds, last.Session, last.After)), true
	}
	if e == nil || len(holders) > 1 || (t.permit != nil && !t.permit.Match(e.Event)) {
		return 0, false
	}
	return e.Pos(), false
}
