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

// note is something that has happened to an open question. Its boundary keeps its notes
// at the start of name, before the wording of a text that is too large to keep. Version
// 1.1.0 stores that field and does not use it, but takes a new one for damage (R2503).
type note string

const (
	conflict note = "!" // another text has come under its id (R2500)
	renamed  note = "~" // its session has changed a name (R2502)
)

func (m *boundary) has(n note) bool { return strings.Contains(m.name, string(n)) }

// note changes the boundary's size, so its work must be measured again.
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

// takeRepeat reports whether a question's id is open already, and if so takes the
// event. The boundary keeps its position and its run, so what the asker sends to close the
// question still closes it. w may be nil.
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

// yieldsTo reports whether an event with the question's wording gives it a later way of
// answering (R2501). The owner is no part of a wording, because the relay may write another
// one into a resend, but readers show it.
func (m *boundary) yieldsTo(ev *aep.Event) bool {
	if !m.hasData() || isLarge(ev) || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && !m.event.SameData(ev)
}

// isLargeRestart is yieldsTo for a question whose text is not kept. Readers fetch that from
// the buffer, which has a repeat only if its source is new.
func (m *boundary) isLargeRestart(ev *aep.Event) bool {
	if m.event == nil || m.wording() == "" || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && m.event.Source() != ev.Source()
}

// replaceLarge keeps the notes. The stored wording must be that of the kept event's source.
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

// learnNames is learn, and notes a change of names on the open questions.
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
