package follow

import "slices"

// maxHeldBytes bounds the live events that wait for their session's replay.
const maxHeldBytes = 8 << 20

// catchUp is the state of a connection while its replays run. plan creates it.
// It is discarded when the replays finish or the connection ends; the zero value
// means that no catch-up is in progress.
type catchUp struct {
	known         map[string]bool  // session names that had a position at the start
	from          map[string]point // those positions, until the relay ignores one
	searching     bool             // a replay looks for sessions without a position
	searchAborted bool             // that search hit its byte limit
	late          bool             // sessions that it finds may have lost their first events

	held       [][]byte // live events that wait for their session's replay
	heldBytes  int
	overflowed bool // held reached maxHeldBytes, so live events no longer wait
}

// plan starts a catch-up and returns its requests; live is nil with
// Options.Once. It marks the sessions that wait for a separate replay, and
// decides whether to search for sessions without a position.
func (f *follower) plan() (live *request, replays []*request) {
	f.catchUp = catchUp{known: map[string]bool{}, from: map[string]point{}, late: f.resumed && !f.o.Once && !f.hides}
	single, shared := f.resumePoints()
	if !f.o.Once {
		live = &request{live: true, all: f.o.All && len(f.catchUp.known) == 0}
		if chunks := f.split(single, f.o.Socket); len(chunks) > 0 {
			live.from, single = positionsOf(chunks[0]), single[len(chunks[0]):]
		}
	}
	// Replaying a shared name repeats events of the sources that are ahead. On the
	// live connection these would look like late events.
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
	f.catchUp.searching = (f.o.All || f.resumed) && (live == nil || !live.all)
	f.conn.complete = live != nil && live.all || f.catchUp.searching || f.startedEmpty
	if f.catchUp.searching || len(rest) > 0 { // rest remains if the relay accepts no positions
		replay(&request{all: true}, rest)
	}
	return live, replays
}

// resumePoints resets the tracks for a new connection and returns each name's
// lowest track, most recently active first. Names with several tracks go in
// shared.
func (f *follower) resumePoints() (single, shared []*track) {
	for _, t := range f.tracks.newest() {
		t.asked, t.waiting, t.holes, t.planned = true, 0, nil, t.done
		switch {
		case f.catchUp.known[t.session]:
			continue
		case len(f.tracks.bySession[t.session]) == 1:
			single = append(single, t)
		default:
			shared = append(shared, f.tracks.lowest(t.session))
		}
		f.catchUp.known[t.session] = true
		f.catchUp.from[t.session] = f.tracks.lowest(t.session).done
	}
	return single, shared
}

// catchingUp reports whether a session's replay is still due or under way.
func (f *follower) catchingUp(k key) bool {
	if base := f.tracks.base(k.session); base != nil && base.waiting > 0 {
		return true
	}
	t := f.tracks.get(k)
	if t == nil {
		return f.catchUp.searching
	}
	return t.waiting > 0 || f.catchUp.searching && t.born == f.conn.number
}

// hold keeps a live event until the catch-up finishes, if there is room.
func (f *follower) hold(e *event, text []byte) error {
	if f.catchUp.heldBytes+len(text) > maxHeldBytes {
		if err := f.releaseHeld(); err != nil {
			return err
		}
		f.catchUp.overflowed = true
	}
	if f.catchUp.overflowed {
		return f.output(e, text)
	}
	f.catchUp.held = append(f.catchUp.held, append([]byte(nil), text...))
	f.catchUp.heldBytes += len(text)
	return nil
}

// takeReplay handles an event from a replay request.
func (f *follower) takeReplay(r *request, text []byte) error {
	e, ok := f.parse(text)
	if !ok {
		f.malformed(text)
		return nil
	}
	if !e.sequenced {
		return nil // not from a session buffer (R142, R143)
	}
	t, base := f.tracks.get(e.key), f.tracks.base(e.session)
	resumed := t != nil && t.born < f.conn.number
	if from, ok := f.catchUp.from[e.session]; ok && !r.all && e.at.compare(from) <= 0 {
		delete(f.catchUp.from, e.session)
	}
	searched := r.all && f.catchUp.searching && (f.catchUp.known[e.session] || f.o.All || !f.o.Once)
	switch {
	case resumed && t.waiting != r.index, !resumed && !searched && (base == nil || base.waiting != r.index):
		return nil // another request covers it
	case resumed && base == nil && !r.all && !f.seenBefore(t, &e):
	case t != nil && (resumed || base != nil) && e.at.compare(t.done) <= 0:
		t.asked = false
		return nil // seen before
	case base != nil && e.at.compare(base.done) <= 0 && (t == nil || !t.own):
		// If this event is remembered, so is every later one seen from its source,
		// and the base position is not needed to drop duplicates.
		remembered := f.memory.has(e.id)
		base.asked = false
		f.pass(&e).own = remembered
		return nil
	case resumed, base != nil:
	case !f.wanted(&e):
		if f.outage.refetching && !f.memory.has(e.id) {
			f.outage.skipped++
		}
		f.pass(&e) // the session now has a position
		return nil
	case t == nil && f.catchUp.late && e.at.seq > 0:
		// The session may have started and been trimmed during the outage, which
		// from=all does not report (R171).
		f.notice(Notice{Kind: Gap, Session: e.session, Epoch: e.at.epoch, Seq: e.at.seq})
	}
	return f.deliver(&e, text)
}

// seenBefore reports whether t's position proves that an earlier connection
// received e. It proves nothing if the relay ignored it: several fleets then use
// the session's name, and perhaps its source, each with its own numbers.
func (f *follower) seenBefore(t *track, e *event) bool {
	_, valid := f.catchUp.from[e.session]
	return valid && e.at.compare(t.planned) <= 0
}

// wanted reports whether to deliver the event just parsed, whose session has no
// position.
func (f *follower) wanted(e *event) bool {
	if f.catchUp.known[e.session] && !f.saidForgotten {
		return true // a new source for a name that is being followed
	}
	if f.o.All || f.outage.restarted || f.startedEmpty || f.outage.lostAt.IsZero() {
		return true
	}
	at, ok := f.eventTime()
	return !ok || !at.Before(f.outage.lostAt.Add(-clockSlack))
}

// covers reports whether r, a from=all replay, supplies the session's events.
func (f *follower) covers(r *request, session string) bool {
	for _, t := range f.tracks.bySession[session] {
		if t.waiting == r.index || t.born == f.conn.number {
			return true
		}
	}
	return false
}

// finishCatchUp discards the catch-up and the outage, then delivers the held
// events in order.
func (f *follower) finishCatchUp() error {
	if f.outage.skipped > 0 {
		// A file may be emitted long after it was written, so judging by time can be wrong.
		f.notice(Notice{Kind: Skipped, Count: f.outage.skipped})
	}
	for t := range f.tracks.all {
		t.waiting = 0
		if t.source == anySource && f.catchUp.searching && !f.catchUp.searchAborted && f.tracks.sources(t.session) > 0 {
			f.tracks.remove(t) // each source has its own position now
		}
	}
	held := f.catchUp.held
	f.catchUp, f.outage = catchUp{}, outage{}
	for _, text := range held {
		if err := f.takeLive(text); err != nil {
			return err
		}
	}
	return nil
}

// releaseHeld outputs the held events without advancing positions, because
// earlier events are still missing (FOLLOW-3).
func (f *follower) releaseHeld() error {
	held := f.catchUp.held
	f.catchUp.held, f.catchUp.heldBytes = nil, 0
	for _, text := range held {
		e, ok := f.parse(text)
		if !ok {
			continue
		}
		if err := f.output(&e, text); err != nil {
			return err
		}
	}
	return nil
}

// dropResumable drops the held events that the next run will fetch from its
// saved positions. The state file may be too small to deduplicate them all.
func (f *follower) dropResumable() {
	f.catchUp.held = slices.DeleteFunc(f.catchUp.held, func(text []byte) bool {
		e, ok := f.parse(text)
		return ok && f.tracks.bySession[e.session] != nil
	})
}
