package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// Cursor makes a subscription read one sequence that reaches back beyond the log.
// It starts in its Archive and then follows the log. Nothing is shed for its
// member. If the log overtakes it, it returns to its Archive, unless the member has
// other subscriptions: those cannot, so the member is cut.
//
// A member may have one such subscription. It has no Plan and is not tracked.
// Owned by the loop.
type Cursor struct {
	Archive Archive
	// Framer builds the subscription's frames.
	Framer stream.Framer
	// Trailer, unless it is 0, is the form of a frame that ends each batch. It is
	// made from the subscription's last entry in that batch.
	Trailer stream.Form

	since stream.Pos // the log's next position when it subscribed
	// If known, the subscription has got as far as entry, or as far as just before
	// it if owed. A nil entry stands for the place where the Archive ended.
	entry              *stream.Entry
	known, undelivered bool
}

// Archive supplies what precedes the log. Loop only.
type Archive interface {
	// Next takes one bounded step.
	Next() Step
	// Reopen makes Next go on after e, or with e if it is owed. If e is nil, it goes
	// on where it ended.
	Reopen(e *stream.Entry, undelivered bool)
	// Keeps reports whether it would supply an entry like e. The others are
	// delivered only if they are newer than the subscription.
	Keeps(e *stream.Entry) bool
}

// Step is a result of Archive.Next. At most one of the first four fields is set.
type Step struct {
	Entry *stream.Entry // to deliver if the subscription selects it
	Frame []byte        // to send as it is; borrowed until the next call
	// Wait stops the member until Member.Wake.
	Wait bool
	// Live ends the archive. The subscription goes on at this position of the log.
	Live stream.Pos
	// Cost is the work done, counted in entries, if that was more than one.
	Cost int
	// Loaded says that Frame is a single frame of a stored replay, which may be
	// compressed as an entry's is.
	Loaded bool
}

// frame returns the frame of a record.
func (s *Sub) frame(r *Record) []byte {
	if s.Cursor == nil {
		return r.entry.Frame(s.Form)
	}
	return r.entry.FrameBy(s.framing(r.trailer))
}

func (s *Sub) framing(trailer bool) (stream.Framer, stream.Form) {
	switch {
	case s.Cursor == nil:
		return nil, s.Form
	case trailer:
		return s.Cursor.Framer, s.Cursor.Trailer
	}
	return s.Cursor.Framer, s.Form
}

// owes reports whether a member that reads the log by itself must deliver e.
func (s *Sub) mustDeliver(e *stream.Entry) bool {
	p := e.Pos()
	return s.from <= p && p < s.until && s.Selector.Match(e.Event) && (s.Cursor == nil || p >= s.Cursor.since || s.Cursor.Archive.Keeps(e))
}

// cursorSub returns the member's subscription with a Cursor, or nil.
func (m *Member) cursorSub() *Sub {
	for _, s := range m.subs {
		if s.Cursor != nil && m.current(s) {
			return s
		}
	}
	return nil
}

// notePlace records how far the member has read the log, for as long as the log
// may overtake it.
func (m *Member) notePlace(e *stream.Entry, undelivered bool) {
	if s := m.cursorSub(); s != nil && e != nil && e.Pos() >= s.from {
		s.Cursor.entry = e
		s.Cursor.known = true
		s.Cursor.undelivered = undelivered
	}
}

// forgetPlace is called when the member joins a group, which then has its place.
func (m *Member) forgetPlace() {
	if s := m.cursorSub(); s != nil {
		s.Cursor.entry, s.Cursor.known = nil, false
	}
}

// Passed returns the last entry up to which the subscription with a Cursor has
// handed everything to the output. It is nil if that is where its Archive ended.
// ok is false if the place is not known now.
func (m *Member) Passed() (e *stream.Entry, ok bool) {
	s := m.cursorSub()
	switch {
	case s == nil || m.records() > 0:
		return nil, false
	case m.state != stateLive:
		return s.Cursor.entry, s.Cursor.known && !s.Cursor.undelivered
	}
	p := m.set.matcher.undeliveredFrom(m, m.set.log.Next())
	if p <= s.from {
		return nil, true
	}
	e, err := m.set.log.At(p - 1)
	return e, err == nil
}

// Wake continues a member whose Archive has made it wait.
func (m *Member) Wake() { m.proceed() }

// openArchive takes a subscription off the log. Its archive begins once the member
// has been served up to begins.
func (m *Member) openArchive(s *Sub, begins stream.Pos) {
	s.from = never
	s.Cursor.entry = nil
	s.Cursor.known = false
	m.addTask(&task{sub: s, begins: begins})
}

// fallBack returns an overtaken member to its archive, and reports whether it could.
func (m *Member) fallBack() bool {
	s := m.cursorSub()
	if s == nil || len(m.subs) > 1 || !s.Cursor.known || m.finishing() {
		return false
	}
	s.Cursor.Archive.Reopen(s.Cursor.entry, s.Cursor.undelivered)
	m.cursor, m.selfPaced = m.set.log.Next(), false
	m.openArchive(s, m.cursor)
	return true
}

// archiveStep fills one window from the archive, and reports whether another step
// may follow at once.
func (m *Member) archiveStep() (more bool) {
	b, t := m.fill(), m.tasks
	var step Step
	for n := 0; n < feedEntries && len(b.bytes) < m.windowBytes() && !step.Wait && step.Live == 0; n += max(step.Cost, 1) {
		switch step = t.sub.Cursor.Archive.Next(); {
		case step.Entry != nil && t.sub.Selector.Match(step.Entry.Event):
			m.appendEntry(b, step.Entry, t.sub, false)
		case step.Frame != nil:
			b.appendOwn(append(b.bytes, step.Frame...), Record{size: uint32(len(step.Frame)), loaded: step.Loaded})
		}
	}
	if step.Live != 0 {
		m.endTask()
		m.enterLog(t.sub, step.Live)
	}
	m.write(b)
	return !step.Wait
}

// enterLog makes s read the log from p on. If the member is further, it goes back,
// and its other subscriptions skip what they have had.
func (m *Member) enterLog(s *Sub, p stream.Pos) {
	for _, other := range m.subs {
		if other.Cursor == nil {
			other.from = max(other.from, m.cursor)
		}
	}
	s.from = p
	s.Cursor.known = true
	s.Cursor.undelivered = false
	m.since = max(m.since, m.cursor, p)
	if len(m.subs) == 1 || p < m.cursor {
		m.cursor = p
	}
}

// appendTrailer ends a batch of the member's own, if its last event of the
// subscription with a Cursor needs a trailer.
func (b *Batch) appendTrailer() {
	for i := len(b.recs) - 1; i >= 0 && b.recs[i].entry != nil; i-- {
		r := Record{entry: b.recs[i].entry, own: b.recs[i].own, trailer: true}
		if c := r.own.Cursor; c != nil {
			if c.Trailer != 0 {
				frame := r.own.frame(&r)
				r.size = uint32(len(frame))
				b.appendOwn(append(b.bytes, frame...), r)
				b.trailers++
			}
			return
		}
	}
}

// trailerOf returns the record that ends a batch of the group likewise, if one does.
// It takes an ordinal even if only one member gets it, because lagBatch tells records
// apart by them.
func (g *Group) trailerOf(recs []Record) (r Record, ok bool) {
	for i := len(recs) - 1; i >= 0 && g.trailer; i-- {
		if sub := g.subs[recs[i].sub]; sub.Cursor != nil {
			r = Record{entry: recs[i].entry, n: g.n, sub: recs[i].sub, trailer: true}
			r.size = uint32(len(sub.frame(&r)))
			g.n++
			return r, true
		}
	}
	return r, false
}
