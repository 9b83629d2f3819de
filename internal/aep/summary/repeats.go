package summary

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Any publisher of a session can send a different question under an open question's id, or rename
// the session, and nothing in an event proves who sent it. So the question that arrived first is
// kept, whatever the sequence numbers say, and the session's row in the session list flags any
// later conflicting text or renaming.

// note is a one-character flag for something that has happened to an open question. The flags are
// kept at the start of the string boundary.name, whose remainder is the question's fingerprint if
// the question is too large to keep whole. That field is reused because the stored format gains
// none (SUMMARY-6, R2503).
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
	if isLarge(ev) {
		m.name = aep.WordingOf(ev.Text())
	}
	w.put(&w.questions, m, maxOpenQuestions)
}

// takeRepeat reports whether ev, an agent's question to a person, has the id of a question that is
// still unanswered, and if so handles it. A different text is flagged as a conflict, and the first
// text stays. The question also keeps its original sequence position and run, so that the original
// asker's answer, timeout or end of run still closes it. w may be nil.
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
		first.event = ev.Clone()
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
	if !m.hasData() && isLarge(ev) { // a summary without a fingerprint has no wording to compare with
		return m.at == PositionOf(ev)
	}
	if m.event == nil {
		return false
	}
	first := m.event.Text()
	return bytes.Equal(first, ev.Text()) || aep.WordingOf(first) == aep.WordingOfRepeat(ev.Text(), first)
}

// yieldsTo reports whether ev, which asks the same thing as the open question m, should replace m's
// stored event because it is later and offers a different way to answer (R2501). The two events
// must also name the same owner, because readers display it. That is checked here since the
// fingerprint by which questions are compared omits the owner: the relay may write a different one
// into a resend.
func (m *boundary) yieldsTo(ev *aep.Event) bool {
	if !m.hasData() || isLarge(ev) || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && !m.event.SameData(ev)
}

// isLargeRestart reports whether ev, a later repeat of the open question m, should replace m's
// stored event when the question was too large to keep whole. Readers fetch such a question's text
// from the session's buffer of recent events, which stores a repeat only if its source attribute is
// new, as after an agent's restart. So only such a repeat qualifies.
func (m *boundary) isLargeRestart(ev *aep.Event) bool {
	if m.event == nil || m.wording() == "" || m.event.Owner() != ev.Owner() {
		return false
	}
	return m.isAskedBefore(ev) && m.event.Source() != ev.Source()
}

// replaceLarge handles an open question that is too large to keep whole, and is stored as an event
// without its data plus a fingerprint of the full text. It replaces that event with ev, a repeat
// from a new source, and keeps the conflict and renamed flags. The fingerprint covers the source,
// so it is computed again to match the new event.
func (m *boundary) replaceLarge(ev *aep.Event) {
	if kept := keptQuestion(ev); kept != nil && isLarge(ev) {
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
			ids = rawjson.AppendQuoted(append(ids, ','), q.ID())
		}
	}
	if ids == nil {
		return b
	}
	return append(append(append(b, `,"`+name+`":[`...), ids[1:]...), ']')
}
