package hooks

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxSubagents bounds the subagents of a session. One more ends the oldest.
const maxSubagents = 256

// subagent is one that has started and not yet stopped. It works in the run that
// started it, and once that has ended in a run of its own (HOOK-9).
type subagent struct {
	ID      string    `json:"id"`
	Type    string    `json:"type,omitempty"`
	Event   string    `json:"event,omitempty"`  // the ID of delegation.subagent.started
	Parent  string    `json:"parent,omitempty"` // the run that started it
	Started time.Time `json:"started"`
	Run     run       `json:"run,omitzero"`     // its own, or zero
	GaveUp  bool      `json:"gave_up,omitzero"` // after an API error; SubagentStop may still come

	failed *failedRequest // nil unless it has done nothing since
}

func (s *session) findSubagent(id string) *subagent {
	for _, sub := range s.Subagents {
		if sub.ID == id {
			return sub
		}
	}
	return nil
}

func (s *session) openSubagents() (ids []string) {
	for _, sub := range s.Subagents {
		if sub.ID != "" {
			ids = append(ids, sub.ID)
		}
	}
	return ids
}

// isSubagentRun reports whether id is the open run of a subagent.
func (s *session) isSubagentRun(id string) bool {
	return slices.ContainsFunc(s.Subagents, func(sub *subagent) bool { return sub.Run.ID == id })
}

// currentRun returns the ID of the run in which the hook's agent works, or "".
func (c *call) currentRun() string {
	s := c.session
	if len(s.Subagents) > 0 {
		if sub := s.findSubagent(c.subagent()); sub != nil {
			return cmp.Or(sub.Run.ID, s.Run.ID)
		}
	}
	return s.Run.ID
}

// subagentInWords names the hook's subagent, or returns "" for the main agent.
func (c *call) subagentInWords() string {
	kind := c.name("agent_type")
	if sub := c.session.findSubagent(c.subagent()); sub != nil {
		kind = cmp.Or(kind, sub.Type)
	}
	switch {
	case c.subagent() == "":
		return ""
	case kind == "":
		return "a subagent"
	}
	return "the subagent " + strconv.Quote(kind)
}

func subagentStarted(c *call) {
	d := c.emit("delegation.subagent.started", c.subagent(), object{"agent_type": c.name("agent_type")})
	event := d.ID
	c.addSubagent().Event = event
	c.subagentWorks()
}

// addSubagent returns the hook's subagent, which it records if it is new.
func (c *call) addSubagent() *subagent {
	s := c.session
	c.result.Changed = true
	if sub := s.findSubagent(c.subagent()); sub != nil {
		return sub
	}
	if len(s.Subagents) >= maxSubagents {
		c.stopSubagent(s.Subagents[0], "run.cancelled", object{"by": "policy"})
	}
	sub := &subagent{ID: c.subagent(), Type: c.name("agent_type"), Parent: s.Run.ID, Started: c.now}
	s.Subagents = append(s.Subagents, sub)
	return sub
}

// subagentWorks notes that the hook's subagent is at work. Its start may have been
// missed, and no hook reports that of a further task.
func (c *call) subagentWorks() {
	s := c.session
	sub := s.findSubagent(c.subagent())
	switch {
	case c.subagent() == "" || !s.isOpen():
		return
	case sub != nil:
	case c.name("agent_type") == "" || c.isInternalAgent():
		return
	default:
		sub = c.addSubagent()
	}
	sub.failed, sub.GaveUp = nil, false
	if s.Runs > 0 && (s.Run.ID == "" || s.Run.ID != sub.Parent) {
		c.startSubagentRun(sub)
	}
}

func (c *call) startSubagentRun(sub *subagent) {
	if sub.Run.ID != "" || sub.ID == "" || sub.GaveUp {
		return
	}
	d := c.emit("run.started", "", object{"trigger": "agent"})
	d.Run, d.Cause = c.mapper.options.NewID(), sub.Event
	sub.Run = run{ID: d.Run, Event: d.ID, Started: c.now}
	c.session.Runs++
	c.result.Changed = true
}

// handOverToSubagents starts the runs of the subagents that outlive the open run.
// It comes before that run's end, so that the session is never idle in between.
// Claude Code's Stop lists them, which also shows who has gone without a hook.
func (c *call) handOverToSubagents() {
	s, tool := c.session, c.mapper.tool
	tasks := member[[]payload](c.payload, "background_tasks")
	for _, sub := range slices.Clone(s.Subagents) {
		listed := slices.ContainsFunc(tasks, func(task payload) bool { return task.name("id") == sub.ID })
		switch {
		case listed:
			c.startSubagentRun(sub)
		case tasks != nil:
			c.stopSubagent(sub, "run.cancelled", object{"by": "user"})
		case sub.Parent == s.Run.ID && (tool.backgroundSubagents || tool.subagentThreads):
			c.startSubagentRun(sub)
		}
	}
}

// isInternalAgent reports whether the hook's agent is one that Claude Code uses for
// a chore, such as compacting. It has no start hook, and the main agent's type.
func (c *call) isInternalAgent() bool {
	return c.payload["agent_type"] != nil && c.name("agent_type") == c.session.agentType
}

func subagentStopped(c *call) {
	id, s := c.subagent(), c.session
	c.dismiss(func(q *question) bool { return id != "" && q.subagent == id })
	data := object{"agent_type": c.name("agent_type")}
	if sub := s.findSubagent(id); sub != nil {
		c.emitSubagentStop(sub, data)
		c.endSubagentRun(sub, "run.finished", object{"summary": c.text("last_assistant_message")})
	} else if !c.isInternalAgent() {
		c.emit("delegation.subagent.stopped", id, data)
	}
}

// noteClosedSubagent follows a completed call. No other hook reports that Codex
// has closed a subagent at work. The tool's name may start with a namespace.
func (c *call) noteClosedSubagent() {
	if !c.mapper.tool.subagentThreads || !strings.HasSuffix(c.toolName(), "close_agent") {
		return
	}
	if sub := c.session.findSubagent(c.child("tool_input").name("target")); sub != nil {
		c.stopSubagent(sub, "run.cancelled", object{"by": "policy"})
	}
}

// stopSubagent reports the end of a subagent for which no SubagentStop will come.
// If it has a run, that ends with the given event.
func (c *call) stopSubagent(sub *subagent, eventType string, data object) {
	c.dismiss(func(q *question) bool { return sub.ID != "" && q.subagent == sub.ID })
	c.emitSubagentStop(sub, object{})
	c.endSubagentRun(sub, eventType, data)
}

func (c *call) emitSubagentStop(sub *subagent, data object) {
	s := c.session
	d := c.emit("delegation.subagent.stopped", sub.ID, data)
	c.link(d, openCall{event: sub.Event, run: sub.Parent, started: sub.Started})
	s.Subagents = slices.DeleteFunc(s.Subagents, func(open *subagent) bool { return open == sub })
	c.result.Changed = true
}

// endSubagentRun ends the subagent's own run, if it has one.
func (c *call) endSubagentRun(sub *subagent, eventType string, data object) {
	if sub == nil || sub.Run.ID == "" {
		return
	}
	c.dismiss(func(q *question) bool { return q.Run == sub.Run.ID })
	if eventType != "run.cancelled" {
		data["duration_ms"] = c.duration(sub.Run.Started)
	}
	d := c.emit(eventType, "", data)
	d.Run, d.Cause = sub.Run.ID, sub.Run.Event
	sub.Run, sub.failed = run{}, nil
	c.result.Changed = true
	if st := &c.session.Steering; st.Paused && eventType == "run.cancelled" { // which ends a pause for readers
		st.Paused = false
		c.showPause()
	}
}

// abandonSubagents cancels the runs of all subagents, because their process has gone.
func (c *call) abandonSubagents() {
	for _, sub := range c.session.Subagents {
		c.endSubagentRun(sub, "run.cancelled", object{"by": "shutdown"})
	}
	c.session.Subagents = nil
}
