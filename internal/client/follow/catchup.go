package follow

import (
	"slices"
	"time"
)

// maxHeldBytes bounds the live events that wait for their session's replay.
const maxHeldBytes = 8 << 20

// plan decides what to ask for: live is nil when only replays are wanted. It
// marks the sessions whose replay comes beside the live connection, and
// whether a replay looks for sessions without a position.
func (f *follower) plan() (live *request, replays []*request) {
	single, shared := f.resumePoints()
	if !f.o.Once {
		live = &request{live: true, all: f.o.All && len(f.known) == 0}
		if chunks := f.split(single, f.o.Socket); len(chunks) > 0 {
			live.from, single = positionsOf(chunks[0]), single[len(chunks[0]):]
		}
	}
	// The replay of a shared name repeats what the sources that are ahead have
	// had. On the live connection that could not be told from late events.
	rest := append(single, shared...)
	replay := func(r *request, of []*track) {
		replays = append(replays, r)
		r.index = len(replays)
		for _, lowest := range of {
			for _, t := range f.tracks.bySession[lowest.session] {
				t.waiting = r.index
			}
		}
	}
	for _, chunk := range f.split(rest, false) {
		replay(&request{from: positionsOf(chunk)}, chunk)
		rest = rest[len(chunk):]
	}
	f.late = f.resumed && !f.o.Once && !f.hides
	f.searching = (f.o.All || f.resumed) && (live == nil || !live.all)
	f.complete = live != nil && live.all || f.searching || f.blank
	f.cutShort = false
	if f.searching || len(rest) > 0 { // a rest: the relay takes no positions
		replay(&request{all: true}, rest)
	}
	return live, replays
}

// resumePoints readies the tracks for a new connection and returns the lowest
// for each name, the last active first: of names with one track, and with more.
func (f *follower) resumePoints() (single, shared []*track) {
	f.known = map[string]bool{}
	for _, t := range f.tracks.newest() {
		t.asked, t.waiting, t.holes = true, 0, nil
		switch {
		case f.known[t.session]:
		case len(f.tracks.bySession[t.session]) == 1:
			single = append(single, t)
		default:
			shared = append(shared, f.tracks.lowest(t.session))
		}
		f.known[t.session] = true
	}
	return single, shared
}

// unsettled reports whether a session's replay is still due or under way.
func (f *follower) unsettled(k key) bool {
	if base := f.tracks.base(k.session); base != nil && base.waiting > 0 {
		return true
	}
	t := f.tracks.get(k)
	if t == nil {
		return f.searching
	}
	return t.waiting > 0 || f.searching && t.born == f.connection
}

// takeReplay takes an event of a replay beside the live connection.
func (f *follower) takeReplay(r *request, text []byte) error {
	e, ok := f.parse(text)
	if !ok {
		f.malformed(text)
		return nil
	}
	if !e.sequenced {
		return nil // not of a buffer (R142, R143)
	}
	t, base := f.tracks.get(e.key), f.tracks.base(e.session)
	resumed := t != nil && t.born < f.connection
	searched := r.all && f.searching && (f.known[e.session] || f.o.All || !f.o.Once)
	switch {
	case resumed && t.waiting != r.index, !resumed && !searched && (base == nil || base.waiting != r.index):
		return nil // another request's
	case t != nil && (resumed || base != nil) && e.at.compare(t.done) <= 0:
		t.asked = false
		return nil // seen before
	case base != nil && e.at.compare(base.done) <= 0 && (t == nil || !t.own):
		// The newest identities are remembered. If this is one of them, they tell
		// which of the source's later events were seen.
		remembered := f.memory.has(e.id)
		base.asked = false
		f.pass(&e).own = remembered
		return nil
	case resumed, base != nil:
	case !f.owed(&e):
		if f.refetching && !f.memory.has(e.id) {
			f.skipped++
		}
		f.pass(&e) // and from now on it is known
		return nil
	case t == nil && f.late && e.at.seq > 0:
		// It may have begun, and have been trimmed, without a connection; a
		// replay of everything does not say so (R171).
		f.notice(Notice{Kind: Gap, Session: e.session, Epoch: e.at.epoch, Seq: e.at.seq})
	}
	return f.deliver(&e, text)
}

// owed reports whether the event just parsed, of a session without a position,
// is wanted.
func (f *follower) owed(e *event) bool {
	if f.known[e.session] && !f.saidForgotten {
		return true // a new source for a name that is being followed
	}
	if f.o.All || f.restarted || f.blank || f.lostAt.IsZero() {
		return true
	}
	at, ok := f.eventTime()
	return !ok || !at.Before(f.lostAt.Add(-clockSlack))
}

// takes reports whether events of a session are taken from a replay of all.
func (f *follower) takes(r *request, session string) bool {
	for _, t := range f.tracks.bySession[session] {
		if t.waiting == r.index || t.born == f.connection {
			return true
		}
	}
	return false
}

// settle ends the catching up: what waited is handed on in its order.
func (f *follower) settle() error {
	f.endRefetch()
	for t := range f.tracks.all {
		t.waiting = 0
		if t.source == anySource && f.searching && !f.cutShort && f.tracks.sources(t.session) > 0 {
			f.tracks.remove(t) // each source has its own position now
		}
	}
	f.searching, f.restarted, f.lostAt, f.loose = false, false, time.Time{}, false
	held := f.held
	f.held, f.heldBytes = nil, 0
	for _, text := range held {
		if err := f.takeLive(text); err != nil {
			return err
		}
	}
	return nil
}

// releaseLoose hands on what waits, without taking note of places: what is
// before it has not come yet (F3).
func (f *follower) releaseLoose() error {
	held := f.held
	f.held, f.heldBytes = nil, 0
	for _, text := range held {
		e, ok := f.parse(text)
		if !ok {
			continue
		}
		if err := f.hand(&e, text); err != nil {
			return err
		}
	}
	return nil
}

// leave drops what waits and comes again to the next reader, from the positions
// of the state file: it may be more than the file has identities of.
func (f *follower) leave() {
	f.held = slices.DeleteFunc(f.held, func(text []byte) bool {
		e, ok := f.parse(text)
		return ok && f.tracks.bySession[e.session] != nil
	})
}
