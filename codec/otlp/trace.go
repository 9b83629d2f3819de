package otlp

import (
	"cmp"
	"encoding/hex"
	"time"
)

const (
	// maxAncestors bounds a walk up a trace, whose parents can form a cycle.
	maxAncestors = 64
	// clockSlack is how far a child may seem to reach out of its parent. The
	// JavaScript SDK starts each span at a whole millisecond.
	clockSlack = 2 * time.Millisecond
)

// link is a span's place in its trace.
type link struct {
	parent  [8]byte
	session string // that the span itself names
	span    *span  // nil if it is of no interest
}

func (m *mapper) link(id spanID, l link) {
	if m.links == nil {
		m.links, m.sessions = map[spanID]link{}, map[[16]byte]string{}
	}
	if l.span != nil || len(m.links) < maxSpans && m.links[id].span == nil {
		m.links[id] = l
		if l.session != "" && m.sessions[id.trace] == "" {
			m.sessions[id.trace] = l.session
		}
	}
}

// ancestry is what an export shows of a span's ancestors.
type ancestry struct {
	session            string // of the nearest that names one
	nearest, outermost *span  // agents
	inTool             bool
	complete           bool // the root is among them
}

// relate gives each span its session (R1209) and its run (R1210), and decides
// whose usage counts (R1211).
//
// A span is exported when it ends, so its agent's span often comes in a later
// export. All that the two are sure to share is the trace id. That is
// therefore the run's id, unless the export shows several agents in the trace.
func (m *mapper) relate() {
	ancestries := make([]ancestry, len(m.spans))
	first := map[[16]byte]*span{} // the earliest outermost agent of each trace
	for i, s := range m.spans {
		m.pause()
		up := m.climb(s)
		ancestries[i] = up
		if f := first[s.id.trace]; s.op == opAgent && up.nearest == nil && !up.inTool && (f == nil || s.start.Before(f.start)) {
			first[s.id.trace] = s
		}
	}
	runOf := func(agent *span) string {
		if agent == first[agent.id.trace] {
			return agent.id.traceText()
		}
		return hex.EncodeToString(agent.id.span[:])
	}
	for i, s := range m.spans {
		up, f := ancestries[i], first[s.id.trace]
		s.session = cmp.Or(s.session, up.session, m.sessions[s.id.trace], s.origin.session, s.id.traceText())
		switch {
		case s.op == opAgent:
			s.run = runOf(s)
			// Earlier exports may have put its requests into the trace's run,
			// unless it began after that run's end.
			if s != f && (up.nearest != nil || up.inTool || s.start.Before(f.end)) {
				s.counted = true
			}
		case s.op == opTool && up.nearest != nil:
			s.run = runOf(up.nearest)
		case up.outermost != nil:
			s.run = runOf(up.outermost)
		case !up.complete:
			s.run = s.id.traceText()
		}
	}
}

// climb visits a span's ancestors. It marks those whose usage includes the
// span's, and stretches agents around it.
func (m *mapper) climb(s *span) (up ancestry) {
	at, direct := m.links[s.id], true
	for range maxAncestors {
		if up.complete = at.parent == [8]byte{}; up.complete {
			break
		}
		var known bool
		if at, known = m.links[spanID{s.id.trace, at.parent}]; !known || at.span == s {
			break
		}
		up.session = cmp.Or(up.session, at.session)
		switch p := at.span; {
		case p == nil:
		case p.op == opModel:
			// A framework and the model's client both report one request.
			p.counted = p.counted || direct && s.op == opModel
		case p.op == opTool:
			// An agent below this is another's subagent, even if that one's
			// span is still to come.
			up.inTool, up.outermost, direct = true, nil, false
		default:
			up.nearest, up.outermost, direct = cmp.Or(up.nearest, p), p, false
			p.counted = p.counted || s.op == opModel
			p.enclose(s)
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
