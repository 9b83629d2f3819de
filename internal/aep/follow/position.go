package follow

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// maxSessions bounds the positions: one for each source and session.
	maxSessions = 10_000
	// maxAbove is how many events may lie above a position while an earlier one is
	// missing. An emitter with several connections reorders events by less than
	// this.
	maxAbove = 64
	// maxAboveHidden replaces maxAbove if the filter hides events. This many are
	// fetched again and dropped after a reconnect.
	maxAboveHidden = 16
)

// point is a place in a session (R162). A seq of -1 is before its epoch.
type point struct{ epoch, seq int64 }

func (p point) compare(q point) int {
	return cmp.Or(cmp.Compare(p.epoch, q.epoch), cmp.Compare(p.seq, q.seq))
}

// follows reports whether p comes directly after q. The start of an epoch is
// assumed to end the previous one.
func (p point) follows(q point) bool {
	return p.epoch == q.epoch && p.seq > 0 && p.seq-1 == q.seq ||
		p.epoch >= q.epoch && p.seq == 0 && q.compare(p) < 0
}

// seen is an event above a session's position.
type seen struct {
	at point
	id identity
}

// key names a session. Emitters that use one name have a session each
// (AEP-0001, section 5.2), although the relay keeps them in one buffer (R160).
type key struct{ session, source string }

// anySource is the source of a position that was given by name alone: by
// Options.From or by a state file without sources. Such a base position stands
// in for all sources until a search has given each its own.
const anySource = ""

// track is one session's position. Every event up to done was seen or is
// unwanted; above lists the later events seen, in order.
type track struct {
	key
	done  point
	above []seen

	planned point  // done when this connection began
	stamp   uint64 // of the last event; newer is higher
	born    int    // number of the connection that created it
	waiting int    // index of the replay that it waits for, or 0

	// asked: the events above done were requested and none has arrived yet.
	asked bool
	// read is the last event seen before a relay restart. It is nil once the new
	// relay has shown where the session begins.
	read *point
	// own: the source is known to be behind the base position, which therefore
	// does not apply to it.
	own bool
	// unknown: it was reported that the relay does not know the name.
	unknown bool
	holes   []hole // on this connection, at most two, oldest first
}

// tracks are the sessions with a position.
type tracks struct {
	bySession  map[string]map[string]*track // and by source
	count      int
	window     int // maximum length of track.above
	stamp      uint64
	generation int // of the memory
	// absorbed is called for each event removed from track.above. It must stay
	// remembered, because the replay that filled the hole will repeat it.
	absorbed func(identity)
}

func newTracks(window int, absorbed func(identity)) *tracks {
	return &tracks{bySession: map[string]map[string]*track{}, window: window, absorbed: absorbed}
}

// get returns a session's track, or nil.
func (ts *tracks) get(k key) *track { return ts.bySession[k.session][k.source] }

// base returns the base position for a name, or nil.
func (ts *tracks) base(session string) *track { return ts.bySession[session][anySource] }

// sources returns how many sources are known to use a name.
func (ts *tracks) sources(session string) int {
	if ts.base(session) != nil {
		return len(ts.bySession[session]) - 1
	}
	return len(ts.bySession[session])
}

// lowest returns the track from which a name is resumed, or nil.
func (ts *tracks) lowest(session string) *track {
	lowest := ts.base(session)
	for _, t := range ts.bySession[session] {
		if t.source != anySource && (lowest == nil || lowest.source == anySource || t.done.compare(lowest.done) < 0) {
			lowest = t
		}
	}
	return lowest
}

// all iterates over the tracks in any order.
func (ts *tracks) all(yield func(*track) bool) {
	for _, sources := range ts.bySession {
		for _, t := range sources {
			if !yield(t) {
				return
			}
		}
	}
}

// start creates a track. It returns nil for a name that is not UTF-8, which no
// request could carry.
func (ts *tracks) start(k key, done point, born int) (t *track, forgotten bool) {
	if !utf8.ValidString(k.session) {
		return nil, false
	}
	if ts.count >= maxSessions {
		ts.forget()
		forgotten = true
	}
	ts.stamp++
	t = &track{key: k, done: done, stamp: ts.stamp, born: born}
	if ts.bySession[k.session] == nil {
		ts.bySession[k.session] = map[string]*track{}
	}
	ts.bySession[k.session][k.source] = t
	ts.count++
	return t, forgotten
}

// remove drops a track. The events above its position may come again.
func (ts *tracks) remove(t *track) {
	for _, s := range t.above {
		ts.absorbed(s.id)
	}
	delete(ts.bySession[t.session], t.source)
	if len(ts.bySession[t.session]) == 0 {
		delete(ts.bySession, t.session)
	}
	ts.count--
}

// forget evicts the least recently active sixteenth of the tracks.
func (ts *tracks) forget() {
	for _, t := range ts.newest()[maxSessions-maxSessions/16:] {
		ts.remove(t)
	}
}

// newest returns the tracks, most recently active first.
func (ts *tracks) newest() []*track {
	return slices.SortedFunc(ts.all, func(a, b *track) int { return cmp.Compare(b.stamp, a.stamp) })
}

// advance records a delivered event.
func (ts *tracks) advance(t *track, at point, id identity) {
	ts.stamp++
	t.stamp = ts.stamp
	switch {
	case at.compare(t.done) <= 0:
		return
	case len(t.above) == 0 && at.follows(t.done):
		ts.move(t, at)
		return
	}
	i, _ := slices.BinarySearchFunc(t.above, at, func(s seen, at point) int { return s.at.compare(at) })
	t.above = slices.Insert(t.above, i, seen{at, id})
	ts.absorb(t)
	if len(t.above) > ts.window {
		ts.move(t, t.above[0].at)
		ts.absorb(t)
	}
}

// move advances a position to an event that was seen.
func (ts *tracks) move(t *track, to point) {
	if to != (point{t.done.epoch, t.done.seq + 1}) {
		ts.noteHole(t, false)
	}
	t.done = to
}

// rewind resets all positions after a relay restart and reports whether there
// are any. Repeated events are then dropped by identity.
func (ts *tracks) rewind() bool {
	for t := range ts.all {
		last := t.done
		for _, s := range t.above {
			ts.absorbed(s.id)
			last = s.at
		}
		if t.read == nil {
			t.read = &last
		}
		t.done, t.above, t.holes = point{0, -1}, nil, nil
	}
	return len(ts.bySession) > 0
}

// skip moves the position past what is gone, to just before earliest.
func (ts *tracks) skip(t *track, earliest point) {
	if earliest.seq--; t.done.compare(earliest) < 0 {
		t.done, t.holes = earliest, nil
		ts.absorb(t)
	}
}

// absorb advances done over the events above it that follow it.
func (ts *tracks) absorb(t *track) {
	n := 0
	for n < len(t.above) && (t.above[n].at.compare(t.done) <= 0 || t.above[n].at.follows(t.done)) {
		if t.done.compare(t.above[n].at) < 0 {
			ts.move(t, t.above[n].at)
		}
		ts.absorbed(t.above[n].id)
		n++
	}
	t.above = slices.Delete(t.above, 0, n)
}

// has reports whether an event above the position is id. t may be nil.
func (t *track) has(id identity) bool {
	return t != nil && slices.ContainsFunc(t.above, func(s seen) bool { return s.id == id })
}

// position returns where to resume (R165).
func (t *track) position() aep.Position {
	return aep.Position{Session: t.session, Epoch: t.done.epoch, Seq: t.done.seq}
}
