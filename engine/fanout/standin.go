package fanout

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// The limits on a member count the bytes of its unsent frames, but a record keeps its whole
// entry alive. Under a ceiling, a frame of 300 bytes can come from an event of megabytes. So a
// record that has to wait gets a stand-in for such an entry.
//
// A stand-in never learns that its entry was withdrawn. It need not, because only records that
// were handed to a member get one, and those are sent in any case.

// entryOverheadBytes is more than an entry takes beside its text.
const entryOverheadBytes = 512

// isHeavy reports whether r's entry is much larger than its frame.
func (r *Record) isHeavy() bool {
	return r.entry != nil && int(r.entry.SizeBytes) > int(r.size)*3/2+entryOverheadBytes
}

// standIn returns an entry that has e's place in the log and in its session, and whose every
// form is frame. It keeps no part of e alive.
func standIn(e *stream.Entry, frame []byte) *stream.Entry {
	if isOversized(len(frame), cap(frame)) {
		frame = slices.Clone(frame)
	}
	s := stream.NewEntry(oneForm{}, frame)
	s.Restore(e.Pos())
	s.Session = strings.Clone(e.Session) // it may be a part of the event's text
	s.Sequence = e.Sequence
	s.Sequenced = e.Sequenced
	s.Droppable = e.Droppable
	return s
}

// oneForm is the event of a stand-in.
type oneForm struct{}

func (oneForm) AppendKeys(dst []uint64) []uint64                       { return dst }
func (oneForm) Resolve(stream.Form) (form, base stream.Form)           { return 0, 0 }
func (oneForm) AppendFrame(dst []byte, _ stream.Form, _ []byte) []byte { return dst }

const (
	// recentBytes bounds what standIns keeps alive, and recentTime for how long. Groups queue
	// the same entry within their subscriptions' delay.
	recentBytes = 2 << 20
	recentTime  = time.Second
	// standInBytes estimates the memory of a stand-in and its place in a map.
	standInBytes = 160
)

// standIns remembers the latest stand-ins of a loop's queues, so that a thousand groups that
// queue the same frame need only one. Owned by the loop.
type standIns struct {
	lp     *loop.Loop
	recent map[frameKey]*stream.Entry
	bytes  int
	timer  loop.Timer // scheduled while recent is not nil
}

// frameKey has all that the bytes of a frame depend on. The log never reuses a position, and
// a form has at most one stream.Framer.
type frameKey uint64

func frameKeyOf(s *Sub, r *Record) frameKey {
	by, form := s.framing(r.trailer)
	return frameKey(r.entry.Pos())<<9 | frameKey(boolByte(by != nil))<<8 | frameKey(form)
}

func (t *standIns) init(lp *loop.Loop) {
	t.lp = lp
	t.timer.Fire = func() { t.recent = nil }
}

// forQueue returns r, a record of s, as a queue holds it.
func (t *standIns) forQueue(s *Sub, r Record) Record {
	if !r.isHeavy() {
		return r
	}
	key := frameKeyOf(s, &r)
	e := t.recent[key]
	if e == nil {
		e = standIn(r.entry, s.frame(&r))
		t.remember(key, e)
	}
	r.entry = e
	return r
}

func (t *standIns) remember(key frameKey, e *stream.Entry) {
	if t.recent == nil || t.bytes > recentBytes {
		t.recent = map[frameKey]*stream.Entry{}
		t.bytes = 0
		t.lp.Schedule(&t.timer, t.lp.Now().Add(recentTime))
	}
	t.recent[key] = e
	t.bytes += int(e.SizeBytes) + standInBytes
}

// queuedRecords returns the records of b, a batch of the member's group, as queues hold them:
// shared, immutable.
func (m *Member) queuedRecords(b *Batch) []Record {
	if b.queued == nil {
		b.queued = make([]Record, len(b.recs))
		for i, r := range b.recs {
			b.queued[i] = m.set.slow.standIns.forQueue(m.subs[r.sub], r)
		}
	}
	return b.queued
}

// dropHeavyEntries is for a batch that only outputs still use. It has the frames itself, so its
// stand-ins need none.
func (b *Batch) dropHeavyEntries() {
	for i := range b.recs {
		if r := &b.recs[i]; r.isHeavy() {
			r.entry = standIn(r.entry, nil)
		}
	}
}
