package follow

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// maxSourceBytes bounds a source in a key.
	maxSourceBytes = 256
	// clockSlack is how far an emitter's clock may lag the local one.
	clockSlack = time.Minute
)

// event holds the members needed to order and deduplicate an event.
type event struct {
	key
	id        identity
	at        point
	sequenced bool // it has a session and a seq
}

// parse is more lenient than the envelope rules, so that events of later
// versions pass.
func (f *follower) parse(text []byte) (e event, ok bool) {
	if f.scan.Scan(text) != nil || !f.scan.IsObject() {
		return e, false
	}
	source, _ := f.scan.StringMember("source")
	id, ok := f.scan.StringMember("id")
	if !ok {
		return e, false
	}
	e.id, f.buf = identify(f.buf, source, id)
	e.source = sourceKey(source)
	e.session, _ = f.scan.StringMember("session")
	seq, ok := f.integer("seq")
	if e.session != "" && ok {
		epoch, _ := f.integer("epoch")
		e.at, e.sequenced = point{epoch, seq}, true
	}
	return e, true
}

// sourceKey returns source, or its digest if it is empty, too long or not
// UTF-8, and so unfit for the state file.
func sourceKey(source string) string {
	if source != anySource && len(source) <= maxSourceBytes && utf8.ValidString(source) {
		return source
	}
	id, _ := identify(nil, source, "")
	return fmt.Sprintf("#%x", id)
}

// integer returns a member that is an integer of 63 bits (R108, R117).
func (f *follower) integer(name string) (int64, bool) {
	raw, ok := f.scan.RawMember(name)
	if !ok {
		return 0, false
	}
	number, ok := aep.ParseInteger(raw)
	if !ok {
		return 0, false
	}
	n, fits := number.Int64()
	return n, fits && n >= 0
}

// takeLive delivers a live event, or holds it while its session catches up.
func (f *follower) takeLive(text []byte) error {
	e, ok := f.parse(text)
	if !ok {
		f.malformed(text)
		return nil
	}
	f.noteTime()
	if !e.sequenced || !f.catchingUp(e.key) {
		return f.deliver(&e, text)
	}
	return f.hold(&e, text)
}

// eventTime returns the time of the event just parsed.
func (f *follower) eventTime() (time.Time, bool) {
	text, _ := f.scan.StringMember("time")
	at, err := time.Parse(time.RFC3339, text)
	return at, err == nil
}

// pass advances the position over an unwanted event and everything before it.
func (f *follower) pass(e *event) *track {
	t := f.record(e, e.at)
	if t != nil {
		t.holes = nil
	}
	return t
}

// deliver outputs an event and advances its session's position.
func (f *follower) deliver(e *event, text []byte) error {
	if !e.sequenced {
		return f.output(e, text)
	}
	f.inherit(e)
	if t := f.tracks.get(e.key); t != nil && t.asked {
		if t.asked = false; f.revealsGap(t, e) {
			f.notice(Notice{Kind: Gap, Session: e.session, Epoch: e.at.epoch, Seq: e.at.seq})
			if t.read == nil { // after a restart the missing events may still arrive
				f.tracks.skip(t, e.at)
			}
		}
	}
	if err := f.output(e, text); err != nil {
		return err
	}
	begin := e.at
	if f.conn.complete && !f.saidForgotten { // otherwise this may be an evicted session
		begin.seq = -1
	}
	f.record(e, begin)
	return nil
}

// inherit gives a new source a position if its name has a base position.
func (f *follower) inherit(e *event) {
	base := f.tracks.base(e.session)
	if base == nil || f.tracks.get(e.key) != nil {
		return
	}
	t := f.start(e.key, base.done)
	if e.at.compare(base.done) <= 0 { // so it came live
		t.done, t.own = e.at, true
		return
	}
	t.asked, t.read = base.asked, base.read
}

// revealsGap reports whether e, the session's first event since the request,
// shows a gap that the relay does not announce. It announces none for a
// position before an epoch's first event (R168) or for from=all (R171).
func (f *follower) revealsGap(t *track, e *event) bool {
	switch {
	case t.read != nil: // the relay restarted; the filter may hide some events
		return !f.hides && e.at.seq > 0 && !e.at.follows(*t.read) && !f.memory.has(e.id)
	case t.done.seq < 0: // a gap if even events already seen are gone
		return len(t.above) > 0 && t.above[0].at.compare(e.at) < 0
	}
	return f.fromLimit == 0 && !e.at.follows(t.done)
}

// output passes the event just parsed to the sink, unless it is a duplicate or
// too old.
func (f *follower) output(e *event, text []byte) error {
	if f.memory.has(e.id) {
		return nil
	}
	if f.tracks.get(e.key).has(e.id) || f.tracks.base(e.session).has(e.id) || f.skipOld() {
		return nil
	}
	if err := f.sink.Event(text); err != nil {
		return err
	}
	f.unflushed, f.dirty, f.conn.progress = true, true, true
	f.memory.add(e.id)
	if f.o.SaveEach {
		return f.saveSoon()
	}
	return nil
}

// skipOld reports whether the event just parsed is dated before notBefore, and
// tells the sink so at most once a minute.
func (f *follower) skipOld() bool {
	if f.notBefore.IsZero() {
		return false
	}
	if at, ok := f.eventTime(); !ok || !at.Before(f.notBefore) {
		return false
	}
	if now := f.now(); now.Sub(f.saidOld) >= time.Minute {
		f.saidOld = now
		f.notice(Notice{Kind: Old, Text: f.notBefore.UTC().Format(time.RFC3339)})
	}
	return true
}

// record advances the position of e's session, starting it at begin if it is
// new. It returns the track, or nil if the name cannot be tracked.
func (f *follower) record(e *event, begin point) *track {
	f.dirty, f.tracks.generation = true, f.memory.generation
	t := f.tracks.get(e.key)
	if t == nil {
		if t = f.start(e.key, begin); t == nil {
			return nil
		}
		if begin.seq > 0 {
			f.tracks.noteHole(t, true)
		}
	}
	t.read, t.unknown = nil, false
	f.tracks.advance(t, e.at, e.id)
	return t
}

// start is tracks.start, with a notice the first time others are forgotten.
func (f *follower) start(k key, done point) *track {
	t, forgotten := f.tracks.start(k, done, f.conn.number)
	if forgotten && !f.saidForgotten {
		f.saidForgotten = true
		f.notice(Notice{Kind: Forgotten})
	}
	return t
}

// gap reports lost events and moves the position past them.
func (f *follower) gap(it *item) {
	t := f.tracks.lowest(it.session)
	if t != nil && t.done.seq >= 0 && t.done == (point{it.at.epoch, it.at.seq - 1}) {
		// The relay knows of no later event, and says so at every resume (R169).
		if !t.unknown {
			f.notice(Notice{Kind: Unknown, Session: it.session, Epoch: it.at.epoch, Seq: it.at.seq})
		}
		t.unknown, f.dirty = true, true
		return
	}
	if t == nil || t.read == nil || t.read.compare(point{it.at.epoch, it.at.seq - 1}) < 0 {
		f.notice(Notice{Kind: Gap, Session: it.session, Epoch: it.at.epoch, Seq: it.at.seq})
	}
	for _, t := range f.tracks.bySession[it.session] {
		t.read = nil
		if f.tracks.sources(it.session) <= 1 { // otherwise a lagging source may continue below the gap
			f.tracks.skip(t, it.at)
		}
		f.dirty = true
	}
}

func (f *follower) malformed(text []byte) {
	f.notice(Notice{Kind: Malformed, Text: client.Clean(string(text[:min(len(text), client.MaxCleanBytes)]))})
}
