package aepserver

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Limits of one session in the list (R60).
const (
	maxListedQuestions  = 10
	maxListedEventBytes = 16 << 10
	maxListedAgentBytes = 1024
)

// digest is what the list shows of a session (R57), from its summary or its buffer.
type digest struct {
	session, agent, state string
	events, open          int
	position              stream.Sequence
	last                  place        // of a summary's last event
	questions             []*aep.Event // the last few; nil for one that is too large
	openRuns              []uint64     // their keys
	paused                bool
	facts
}

// digestOf folds a session's entries, which are in order and not empty.
func digestOf(entries []*stream.Entry) digest {
	a, last := newActivity(), entries[len(entries)-1]
	for _, e := range entries {
		a.add(eventOf(e), false)
	}
	d := digest{session: last.Session, agent: listedAgent(eventOf(last)), events: len(entries), position: last.Sequence}
	d.setActivity(&a)
	return d
}

func (d *digest) setActivity(a *activity) {
	open := a.questions()
	d.state, d.open = a.state(), len(open)
	if w := a.work; w != nil {
		d.paused = w.unpaused.Less(w.paused) && a.endedAt.Less(w.paused)
		for _, run := range w.runs {
			d.openRuns = append(d.openRuns, run.key)
		}
	}
	for _, q := range open[max(len(open)-maxListedQuestions, 0):] {
		d.questions = append(d.questions, q.event)
	}
}

// text returns the JSON members that describe the session. last may be nil.
func (d *digest) text(last *aep.Event, ceiling aep.Ceiling) []byte {
	b := jsontext.AppendQuoted([]byte(`"session":`), d.session)
	b = jsontext.AppendQuoted(append(b, `,"agent":`...), d.agent)
	b = fmt.Appendf(b, `,"state":%q,"events":%d,"position":%s,"last_event":%s,"open_questions":%d,"questions":[`,
		d.state, d.events, positionText(d.session, d.position), listedText(last, ceiling), d.open)
	for i, q := range d.questions {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, listedText(q, ceiling)...)
	}
	d.learn(last)
	for _, q := range slices.Backward(d.questions) {
		d.learn(q)
	}
	if b = d.appendMembers(append(b, ']')); d.paused {
		b = append(b, `,"paused":true`...)
	}
	return b
}

// listedText returns an event as the list shows it: a large one at a lower
// capture level, or as null if even its envelope is too large.
func listedText(ev *aep.Event, ceiling aep.Ceiling) []byte {
	if ev != nil {
		for _, c := range [...]aep.Ceiling{ceiling, aep.CeilingAt(aep.LevelNone)} {
			if text := textAt(ev, c); len(text) <= maxListedEventBytes {
				return text
			}
		}
	}
	return []byte("null")
}

// textAt returns the text that a subscriber with this ceiling receives: shared,
// immutable.
func textAt(ev *aep.Event, ceiling aep.Ceiling) []byte {
	if to, rewrite := aep.ResultLevel(ev.Capture(), ev.HasData(), ceiling); rewrite {
		return ev.AppendDownlevel(nil, to)
	}
	return ev.Text()
}

// positionText returns an entry for the from parameter (R174).
func positionText(name string, at stream.Sequence) []byte {
	return fmt.Appendf(jsontext.AppendQuoted([]byte(`{"session":`), name), `,"epoch":%d,"seq":%d}`, at.Epoch, at.Seq)
}

func eventOf(e *stream.Entry) *aep.Event {
	ev, _ := unwrap(e.Event)
	return ev
}
