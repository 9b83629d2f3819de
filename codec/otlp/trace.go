package otlp

import (
	"cmp"
	"encoding/hex"
	"strconv"
	"time"
)

// trace is what is known of a trace as a whole.
//
// A span is exported when it ends, so its agent's span often comes in a later
// export. Until then it belongs to the trace's open run, which the next
// outermost agent takes as its own and ends.
type trace struct {
	session string // the first that one of its spans names
	standIn standIn

	ended   int  // runs that were open
	awaited bool // the open run has events
	used    bool // and usage among them

	requests bool // one has ended
}

// standIn is the session that is named for a trace, while it has events and no end.
type standIn struct {
	origin *origin // nil if there is none
	agent  string
	last   time.Time
}

func (m *mapper) traceOf(n *node) *trace { return m.traces[n.id.trace] }

func (t *trace) openRun(id spanID) string {
	if t.ended == 0 {
		return id.traceText()
	}
	return id.traceText() + "-" + strconv.Itoa(t.ended+1)
}

// ancestry is what is known of a span's ancestors.
type ancestry struct {
	session            string // of the nearest that names one
	nearest, outermost *node  // agents
	inTool             bool
	complete           bool // the root is among them
}

// newcomer is a span of interest that is not remembered.
type newcomer struct {
	*node
	ancestry
}

// relate gives each span of interest its outcome: its usage (R1211, R4955), its
// session (R1209) and its run (R1210).
func (m *mapper) relate() {
	m.sortByEnd()
	m.awaited, m.traces = map[spanID]below{}, map[[16]byte]*trace{}
	exported := m.order // without the ancestors that find adds
	for _, n := range exported {
		m.pause()
		m.loadRemembered(n)
		if m.traceOf(n) == nil {
			m.traces[n.id.trace] = new(m.memory.trace(n.id.trace))
		}
		t := m.traceOf(n)
		t.session = cmp.Or(t.session, n.named)
	}
	var newcomers []newcomer
	for _, n := range exported {
		m.pause()
		if n.settled {
			continue
		}
		m.settle(n)
		if n.span != nil {
			newcomers = append(newcomers, newcomer{node: n})
		}
	}
	m.pairTwins(newcomers)
	for i := range newcomers {
		m.pause()
		newcomers[i].ancestry = m.climb(newcomers[i].node)
	}
	m.nameRuns(newcomers)
	for _, n := range newcomers {
		m.pause()
		m.joinSession(n)
		m.joinRun(n)
	}
}

// climb visits a span's ancestors, and stretches agents around it.
func (m *mapper) climb(n *node) ancestry {
	up := ancestry{complete: n.isRoot()}
	for p := range m.ancestors(n) {
		up.session, up.complete = cmp.Or(up.session, p.named), p.isRoot()
		switch p.op() {
		case opTool:
			// An agent below this is another's subagent, even if that one's
			// span is still to come.
			up.inTool, up.outermost = true, nil
		case opAgent:
			up.nearest, up.outermost = cmp.Or(up.nearest, p), p
			if p.span != nil {
				p.span.enclose(n.span)
			}
		}
	}
	return up
}

// enclose corrects the rounding that makes a child start before its agent or
// end after it.
func (s *span) enclose(child *span) {
	if d := s.start.Sub(child.start); d > 0 && d <= clockSlack {
		s.start = child.start
	}
	if d := child.end.Sub(s.end); d > 0 && d <= clockSlack {
		s.end = child.end
	}
}

// nameRuns gives each agent a run that no other has (R2331).
func (m *mapper) nameRuns(newcomers []newcomer) {
	takers := map[*trace]*node{}
	for _, n := range newcomers {
		if n.op() != opAgent {
			continue
		}
		n.outcome.run = hex.EncodeToString(n.id.span[:])
		t := m.traceOf(n.node)
		outermost := n.nearest == nil && !n.inTool
		hides := t.used && n.outcome.counts // a run counts only the larger of its total and its parts (R1106)
		earliest := takers[t] == nil || n.span.start.Before(takers[t].span.start)
		if outermost && !hides && earliest && (t.ended == 0 || t.awaited) {
			takers[t] = n.node
		}
	}
	for t, n := range takers {
		n.outcome.run = t.openRun(n.id)
		t.ended++
		t.awaited, t.used = false, false
	}
}

// joinRun puts a tool call or a request into a run.
func (m *mapper) joinRun(n newcomer) {
	o, t := n.outcome, m.traceOf(n.node)
	switch {
	case o.op == opAgent || !o.hasEvents():
	case o.op == opTool && n.nearest != nil:
		o.run = n.nearest.outcome.run
	case n.outermost != nil:
		if o.op == opTool || !n.outermost.outcome.counts { // else its total would hide this usage (R1106)
			o.run = n.outermost.outcome.run
		}
	case !n.complete:
		o.run = t.openRun(n.id)
		t.awaited = true
		t.used = t.used || o.counts
	}
}

func (o *outcome) hasEvents() bool { return o.op != opModel || o.counts }

func (m *mapper) joinSession(n newcomer) {
	o := n.outcome
	t := m.traceOf(n.node)
	s := n.span
	o.session = cmp.Or(n.named, n.session, t.session, s.origin.session)
	if o.session != "" {
		return
	}
	o.session = n.id.traceText()
	if o.hasEvents() && !s.end.Before(t.standIn.last) {
		t.standIn = standIn{s.origin, s.agent, s.end}
	}
}

// endStandIns ends the sessions that are named for a trace whose conversation is
// now known (R2332).
func (m *mapper) endStandIns() {
	for _, n := range m.order {
		t := m.traceOf(n)
		if t.standIn.origin == nil || t.session == "" || t.session == n.id.traceText() {
			continue
		}
		e := t.standIn.origin.event(t.standIn.agent, n.id.traceText())
		e.ID, e.Type = digest(sessionEnded, string(n.id.trace[:])), sessionEnded
		e.Time, e.Data = t.standIn.last, newObject().end()
		m.add(e)
		t.standIn = standIn{}
	}
}
