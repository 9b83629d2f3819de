package summary

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Limits of one session's activity (R845). When a list is full, its earliest entry is dropped.
const (
	maxOpenQuestions = 1024
	maxOpenRuns      = 256
	maxClosings      = 32
	// maxQuestionBytes is the size above which a question is kept without its data.
	maxQuestionBytes = 4 * maxListedEventBytes
)

// BeforeAll is below the position of every event.
var BeforeAll = stream.Sequence{Seq: -1}

// activity derives a session's state (active, waiting, idle or ended) from its events (R58). It
// compares the events' positions (epoch and sequence number), so they may arrive in any order and
// more than once. The order of arrival matters in one case only: if several events ask different
// questions under the id of one open question, the first to arrive is kept (repeats.go).
type activity struct {
	origin  Origin
	endedAt stream.Sequence // of the last session.ended
	latest  stream.Sequence // of the last event other than control.*
	work    *work           // nil unless a run, question, tool call, pause or rerun follows endedAt
}

// work holds runs, questions and tool calls. Each list is in the order of positions.
type work struct {
	questions []boundary // the open ones
	runs      []boundary // the open ones
	closings  []boundary // the latest answers and ends of runs
	tools     []boundary // the calls that have not ended
	reruns    []boundary // see reruns.go and restart.go
	lastRun   uint64     // of the latest event, while several runs are open
	runEnded  stream.Sequence
	paused    stream.Sequence // of the last pause
	unpaused  stream.Sequence // of the last event that ends a pause
	settled   stream.Sequence // of the latest closing that was dropped because closings was full
	textBytes int             // of the boundaries
}

// boundary is an event that opens or closes a run, a question or a tool call.
type boundary struct {
	at       stream.Sequence
	key, run uint64     // hashes of its question or run, and of the run that it belongs to
	name     string     // of an open run, or of a tool without its event; for a question, see note
	event    *aep.Event // a clone of a question or a tool call, unless it is too large
}

func newActivity(session string) activity {
	return activity{origin: OriginOf(session), endedAt: BeforeAll, latest: BeforeAll}
}

func PositionOf(ev *aep.Event) stream.Sequence {
	seq, _ := ev.Seq()
	return stream.Sequence{Epoch: ev.Epoch(), Seq: seq}
}

// questionKey hashes a question's id. Its results and those of runKey are stored, so the hash
// has no random seed. A crafted collision could only close a question or run in the publisher's
// own session.
func questionKey(id string) uint64 { return xxhash.Sum64String(id) }

// runKey returns the hash of the name of an event's run, and whether the event names a run.
func runKey(ev *aep.Event) (uint64, bool) {
	run, ok := ev.Lookup("run")
	var buf [64]byte
	return ^xxhash.Sum64(run.AppendString(buf[:0])), ok
}

// runName returns a copy of an event's "run" attribute, which names the piece of the agent's work
// that the event belongs to. It returns "" if there is none, or if the name is too long to keep,
// because a truncated name would not identify the run.
func runName(ev *aep.Event) string {
	run, _ := ev.Lookup("run")
	var buf [64]byte
	if name := run.AppendString(buf[:0]); len(name) <= maxFactBytes {
		return strings.ToValidUTF8(string(name), "?")
	}
	return ""
}

// add updates the session's state with an event. seen says that an earlier event had the same
// position (epoch and sequence number).
//
// Events can arrive late and more than once, so add compares positions and does not trust the order
// of arrival. For example, the answer at seq 8 may come before its question at seq 7. The answer is
// then remembered, so the question counts as closed when it arrives. Likewise a resent question
// does not open again.
func (a *activity) add(ev *aep.Event, seen bool) {
	m, typ := boundary{at: a.occurrenceOf(ev)}, ev.Type()
	// An open question (an agent's unanswered request to a person) keeps its first text. Otherwise
	// any publisher could replace it under the same id, and have a person approve something that
	// the agent did not ask.
	isRepeat := typ == "attention.requested" && a.work.takeRepeat(ev)
	// A command may be acknowledged after the end, and usage or a title reported.
	if !a.endedAt.Less(m.at) || strings.HasPrefix(typ, "control.") || typ == aep.TypeUsage || typ == aep.TypeTitled {
		return
	}
	if typ == "session.started" {
		a.noteStart(ev)
	}
	a.noteEpoch(ev)
	isLatest := a.latest.Less(m.at)
	if isLatest {
		a.latest = m.at
		a.work.noteRun(ev)
	}
	switch typ {
	case "session.ended":
		a.end(m.at)
	case "run.started":
		m.key, _ = runKey(ev)
		if w := a.begin(); !w.isClosed(m, seen) {
			m.name = runName(ev)
			w.put(&w.runs, m, maxOpenRuns)
			if isLatest {
				w.lastRun = m.key
			}
		}
	case "tool.requested":
		if isLatest { // a call that arrives out of order may have ended already
			a.begin().startTool(ev, m)
		}
	case "tool.completed", "tool.failed", "tool.denied":
		// Calls are matched by their tool's name, so a resent end could close a second call.
		if !seen {
			a.work.endTool(ev, m)
		}
	case "run.finished", "run.failed", "run.cancelled":
		m.key, _ = runKey(ev)
		a.begin().close(m)
		raise(&a.work.runEnded, m.at)
		if typ == "run.cancelled" {
			// A cancel also ends a pause, whether or not a "resumed" follows.
			raise(&a.work.unpaused, m.at)
		}
	case "progress.status":
		switch phase, _ := ev.Subject(); phase {
		case aep.PhasePaused:
			raise(&a.begin().paused, m.at)
		case aep.PhaseResumed:
			raise(&a.begin().unpaused, m.at)
		}
	case "attention.requested":
		m.key = questionKey(ev.ID())
		if run, ok := runKey(ev); ok {
			// The end of that run closes the question too, since nobody waits for it then.
			m.run = run
		}
		if w := a.begin(); !isRepeat && !w.isClosed(m, seen) {
			w.ask(ev, m)
		}
	case "attention.answered", "attention.resolved", "attention.timeout":
		id, _ := ev.Subject()
		m.key = questionKey(id)
		a.begin().close(m)
	}
}

// raise moves a position forward to at, and never back.
func raise(position *stream.Sequence, at stream.Sequence) {
	if position.Less(at) {
		*position = at
	}
}

func (a *activity) begin() *work {
	if a.work == nil {
		a.work = &work{runEnded: BeforeAll, paused: BeforeAll, unpaused: BeforeAll, settled: BeforeAll}
	}
	return a.work
}

func (a *activity) end(at stream.Sequence) {
	a.endedAt = at
	if a.latest == at {
		a.work = nil
	} else if a.work != nil {
		a.work.remove(func(m boundary) bool { return !at.Less(m.at) })
	}
}

func (c boundary) closes(m boundary) bool {
	return (c.key == m.key || c.key == m.run) && !c.at.Less(m.at)
}

// isClosed reports whether m, a run or question that has just arrived, was closed already. Usually
// the event that closed it is in w.closings, but that list drops its oldest events when full. So m
// also counts as closed, being a resend, if its position (epoch and seq) was seen before and is
// lower than that of a dropped closing event. An equal position does not count, because a client
// may send several questions at one position (R3355).
func (w *work) isClosed(m boundary, seen bool) bool {
	return (seen && m.at.Less(w.settled)) || slices.ContainsFunc(w.closings, func(c boundary) bool { return c.closes(m) })
}

func (w *work) close(c boundary) {
	w.remove(c.closes)
	dropped := w.put(&w.closings, c, maxClosings)
	raise(&w.settled, dropped)
}

func (w *work) remove(closed func(boundary) bool) {
	w.dropFunc(&w.runs, closed)
	w.dropFunc(&w.questions, closed)
	w.dropFunc(&w.tools, closed)
}

// noteRun remembers which of several open runs an event belongs to. w may be nil.
func (w *work) noteRun(ev *aep.Event) {
	if w == nil || len(w.runs) < 2 {
		return
	}
	if key, _ := runKey(ev); slices.ContainsFunc(w.runs, func(m boundary) bool { return m.key == key }) {
		w.lastRun = key
	}
}

// run returns the name of the live run with the latest event, or "".
func (w *work) run() (name string) {
	for _, m := range w.runs {
		if !w.isLiveRun(m) {
			continue
		}
		name = m.name
		if m.key == w.lastRun {
			break
		}
	}
	return name
}

// measure counts textBytes anew. That costs a cache miss for each open question, so the usual
// changes adjust the count instead.
func (w *work) measure() {
	w.textBytes = 0
	for _, list := range [...][]boundary{w.questions, w.runs, w.closings, w.tools, w.reruns} {
		for i := range list {
			w.textBytes += list[i].textBytes()
		}
	}
}

func (m *boundary) textBytes() int {
	if m.event != nil {
		return m.event.SizeBytes() + len(m.name)
	}
	return len(m.name)
}

// put inserts m into one of w's lists. Of two boundaries with the same key (the hash of the run or
// question), the later stays. If the list is full, it drops the earliest and returns its position.
func (w *work) put(list *[]boundary, m boundary, limit int) (dropped stream.Sequence) {
	if i := slices.IndexFunc(*list, func(o boundary) bool { return o.key == m.key }); i >= 0 {
		if !(*list)[i].at.Less(m.at) {
			return BeforeAll
		}
		w.drop(list, i)
	}
	i := len(*list)
	for i > 0 && m.at.Less((*list)[i-1].at) {
		i--
	}
	*list = slices.Insert(*list, i, m)
	w.textBytes += m.textBytes()
	if len(*list) <= limit {
		return BeforeAll
	}
	dropped = (*list)[0].at
	w.drop(list, 0)
	return dropped
}

// drop removes a boundary from one of w's lists.
func (w *work) drop(list *[]boundary, i int) {
	w.textBytes -= (*list)[i].textBytes()
	*list = slices.Delete(*list, i, i+1)
}

// dropFunc is drop for each boundary that matches.
func (w *work) dropFunc(list *[]boundary, matches func(boundary) bool) {
	*list = slices.DeleteFunc(*list, func(m boundary) bool {
		if !matches(m) {
			return false
		}
		w.textBytes -= m.textBytes()
		return true
	})
}

// keptQuestion returns what a summary keeps of a question: a clone of the event, or for a large one
// a copy without its data. It returns nil if even that copy is too large to show in a list.
func keptQuestion(ev *aep.Event) *aep.Event {
	if !isLarge(ev) {
		return ev.Clone()
	}
	var scanner aep.Scanner
	if text := ev.AppendDownlevel(nil, aep.LevelNone); len(text) > maxListedEventBytes || scanner.Scan(text) != nil {
		return nil
	}
	ev, _ = scanner.Event() // nil after an error
	return ev
}

func (a *activity) questions() []boundary {
	if a.work == nil {
		return nil
	}
	return a.work.questions
}

// noteEarlierQuestion says in added whether ev is a question whose id is open or was
// closed lately.
func (a *activity) noteEarlierQuestion(ev *aep.Event, added *Added) {
	if a.work == nil || ev.Type() != "attention.requested" {
		return
	}
	key := questionKey(ev.ID())
	open := a.work.question(key)
	added.WasOpen = open != nil
	added.Repeats = added.WasOpen || slices.ContainsFunc(a.work.closings, func(m boundary) bool { return m.key == key })
	if added.WasOpen && open.hasData() {
		added.Open = open.event
	}
}

func (a *activity) hasEnded() bool { return a.endedAt != BeforeAll && a.endedAt == a.latest }

func (a *activity) state() string {
	switch {
	case a.hasEnded():
		return "ended"
	case len(a.questions()) > 0:
		return "waiting"
	case a.isIdle():
		return "idle"
	}
	return "active"
}

// isIdle reports whether a run has ended, or was left behind by a restart, and none is live.
func (a *activity) isIdle() bool {
	w := a.work
	if w == nil || w.hasLiveRun() {
		return false
	}
	return len(w.runs) > 0 || (a.endedAt.Less(w.runEnded) && !a.worksOn())
}

// bytes returns the memory that a refers to.
func (a *activity) bytes() int {
	w := a.work
	if w == nil {
		return 0
	}
	return int(unsafe.Sizeof(*w)) + w.textBytes + int(unsafe.Sizeof(boundary{}))*(cap(w.questions)+cap(w.runs)+cap(w.closings)+cap(w.tools)+cap(w.reruns))
}
