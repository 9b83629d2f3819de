package summary

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// Any publisher of a session can repeat a question's id or rename the session, and
// nothing in an event proves who sent it. So the text that came first stays, whatever
// the positions say, and the row tells readers what has happened since.

// note is a one-character flag for something that has happened to an open question. The flags
// are kept at the start of boundary.name, before the wording (a digest) of a question that is
// too large to keep. Release 1.1.0 stores that field without using it, whereas it would treat a
// new field as damage (R2503).
type note string

const (
	conflict note = "!" // a different text has arrived with the same id (R2500)
	renamed  note = "~" // the session's project, person, title or label has changed (R2502)
)

func (m *boundary) has(n note) bool { return strings.Contains(m.name, string(n)) }

// note sets a flag on an open question. That changes its size, so call work.measure afterwards.
func (m *boundary) note(n note) {
	if !m.has(n) {
		m.name = string(n) + m.name
	}
}

// question returns the open question with a key, or nil. w may be nil.
func (w *work) question(key uint64) *boundary {
	if w == nil {
		return nil
	}
	i := slices.IndexFunc(w.questions, func(m boundary) bool { return m.key == key })
	if i < 0 {
		return nil
	}
	return &w.questions[i]
}

// ask opens a question. m has its position, key and run.
func (w *work) ask(ev *aep.Event, m boundary) {
	m.event = keptQuestion(ev)
	if m.event != ev {
		m.name = aep.WordingOf(ev.Text())
	}
	w.questions, _ = putBoundary(w.questions, m, maxOpenQuestions)
	w.measure()
}

// takeRepeat handles a question whose id is already open, and reports whether ev is one. A
// different text is flagged as a conflict, and the first text stays. The open question keeps
// its original position and run, so the event with which the original asker closes it still
// works. w may be nil.
func (w *work) takeRepeat(ev *aep.Event) bool {
	first := w.question(questionKey(ev.ID()))
	switch {
	case first == nil:
		return false
	case first.has(conflict):
	case !first.asksAs(ev):
		first.note(conflict)
		w.measure()
	case first.yieldsTo(ev):
		first.event = ev
		w.measure()
	case first.isLargeRestart(ev):
		first.replaceLarge(ev)
		w.measure()
	}
	if first.at.Epoch < ev.Epoch() {
		w.noteRerun(repeatKey(first.key), ev)
	}
	return true
}

// asksAs reports whether ev has the wording of an open question.
func (m *boundary) asksAs(ev *aep.Event) bool {
	if wording := m.wording(); wording != "" {
		first := cmp.Or(m.event, ev) // nil if even its attributes were too large to keep
		return wording == aep.WordingOfRepeat(ev.Text(), first.Text())
	}
	if !m.hasData() && isLarge(ev) { // a summary of 1.1.0 has no wording to compare with
		return m.at == PositionOf(ev)
	}
	if m.event == nil {
		return false
	}
	first := m.event.Text()
	return bytes.Equal(first, ev.Text()) || aep.WordingOf(first) == aep.WordingOfRepeat(ev.Text(), first)
}

// yieldsTo reports whether ev, which has the same wording as the open question, should replace
// the kept event because it is later and offers a different way to answer (R2501). The owners
// must be equal too. Readers show the owner, but the wording leaves it out, because the relay
// may write a different owner into a resend.
func (m *boundary) yieldsTo(ev *aep.Event) bool {
	if !m.hasData() || isLarge(ev) || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && !m.event.SameData(ev)
}

// isLargeRestart is like yieldsTo, for a question that was too large to keep whole. Readers
// fetch its text from the session's buffer, which stores a repeated question only if it comes
// from a new source. So only such a repeat replaces the kept event.
func (m *boundary) isLargeRestart(ev *aep.Event) bool {
	if m.event == nil || m.wording() == "" || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && m.event.Source() != ev.Source()
}

// replaceLarge replaces a large open question with a repeat from a new source, and keeps its
// flags. It computes the wording again, because the stored wording must be that of the kept
// event's source.
func (m *boundary) replaceLarge(ev *aep.Event) {
	if kept := keptQuestion(ev); kept != nil && kept != ev {
		m.event = kept
		m.name = strings.TrimSuffix(m.name, m.wording()) + aep.WordingOf(ev.Text())
	}
}

// wording returns "" unless the question's text was too large to keep.
func (m *boundary) wording() string { return strings.TrimLeft(m.name, string(conflict+renamed)) }

func (m *boundary) isAskedBefore(ev *aep.Event) bool { return PositionOf(m.event).Less(PositionOf(ev)) }

func (m *boundary) hasData() bool { return m.event != nil && m.event.HasData() }

func isLarge(question *aep.Event) bool { return len(question.Text()) > maxQuestionBytes }

// names returns the facts that a reader may show with a question that lacks its own.
func (f *facts) names() [4]string { return [...]string{f.project, f.person, f.title, f.label} }

// learnNames calls learn. If that changes the session's project, person, title or label, it
// flags each open question as renamed.
func (st *sessionState) learnNames(ev *aep.Event, latest bool) {
	open := st.questions()
	if len(open) == 0 {
		st.learn(ev, latest)
		return
	}
	before := st.names()
	st.learn(ev, latest)
	if st.names() == before {
		return
	}
	for i := range open {
		open[i].note(renamed)
	}
	st.work.measure()
}

// listedSet has a bit for each of a row's listed questions.
type listedSet uint16

func noted(listed []boundary, n note) (set listedSet) {
	for i := range listed {
		if listed[i].has(n) {
			set |= 1 << i
		}
	}
	return set
}

// appendIDs appends a member with the ids of some listed questions, unless there are none.
func (c *content) appendIDs(b []byte, name string, set listedSet) []byte {
	var ids []byte
	for i, q := range c.listedQuestions() {
		if set&(1<<i) != 0 && q != nil && len(q.ID()) <= maxListedEventBytes {
			ids = jsontext.AppendQuoted(append(ids, ','), q.ID())
		}
	}
	if ids == nil {
		return b
	}
	return append(append(append(b, `,"`+name+`":[`...), ids[1:]...), ']')
}
