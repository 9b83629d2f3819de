package hooks

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	cancelCommand = "control.cancel"
	pauseCommand  = "control.pause"
	resumeCommand = "control.resume"

	preToolUse = "PreToolUse"
	promptHook = "UserPromptSubmit"
)

// abilities says how a tool's hooks can steer it. Each was seen with the tool.
type abilities struct {
	cancel  bool     // "continue":false ends the run
	pause   bool     // the tool waits for PreToolUse, and obeys a denial
	context []string // the hooks whose additionalContext reaches the model
	daemon  bool     // the tool may run in a daemon that can cancel a run
	queue   bool     // the tool has a command that gives an idle session a prompt
}

// steering is what commands have asked of a session. A Snapshot has its exported
// fields.
type steering struct {
	CanHold bool `json:"can_hold,omitzero"` // the session's hooks may wait for a pause

	Pause   string `json:"pause,omitempty"`    // the ID of the command in force
	PauseBy string `json:"pause_by,omitempty"` // its sender
	Paused  bool   `json:"paused,omitzero"`    // the pause was reported

	Cancel    string   `json:"cancel,omitempty"`    // the ID of a command that awaits its outcome
	CancelBy  string   `json:"cancel_by,omitempty"` // its sender
	Stopped   bool     `json:"stopped,omitzero"`    // nothing may run before the next prompt
	Subagents []string `json:"subagents,omitempty"` // cancelled ones, which stay so after that prompt

	Instructions []instruction `json:"instructions,omitempty"` // oldest first
	Interrupted  bool          `json:"interrupted,omitzero"`   // the last run was, so Codex leaves its queue alone

	reason   string // that the Cancel command gave
	held     []heldCall
	waker    string  // the ticket of the hook that can wake the session
	wakes    Process // whose hook that is
	queueing int     // how many of the first instructions are with the tool's queue command
}

func (st *steering) pauseOrder() order { return order{st.Pause, st.PauseBy} }

func (st *steering) cancelOrder() order { return order{st.Cancel, st.CancelBy} }

func (st *steering) forgetCancel() {
	st.Cancel = ""
	st.CancelBy = ""
	st.reason = ""
}

// Steering is what steering asks of the caller of a Mapper.
type Steering struct {
	Replies    []Reply // for hooks, by the Ticket of their Origin
	Interrupts []Interrupt
	Queue      []Message // to hand to the tool, and then report with Queued
}

// refusal is the content of a control.rejected.
type refusal struct{ reason, detail string }

// steeringCommands returns the commands that the tool obeys besides answers.
func (t *Tool) steeringCommands(o Options) (types []string) {
	if t.can.cancel || (t.can.daemon && o.InDaemon != nil) {
		types = append(types, cancelCommand)
	}
	if t.can.pause {
		types = append(types, pauseCommand, resumeCommand)
	}
	if o.AllowSay && len(t.can.context) > 0 {
		types = append(types, aep.TypeInstruct, aep.InstructType(t.Name))
	}
	return types
}

// Steers reports whether a reply to the hook can carry out a command.
func (t *Tool) Steers(text []byte) bool {
	var p struct {
		Hook string `json:"hook_event_name"`
	}
	return json.Unmarshal(text, &p) == nil && slices.Contains(t.can.context, p.Hook)
}

// Steered returns the tool's IDs of the sessions for which a command waits. Their
// hooks need a Ticket if the tool Steers with them. It changes only with a result
// that is Changed.
func (m *Mapper) Steered() (ids []string) {
	for id, s := range m.sessions {
		if st := &s.Steering; st.Pause != "" || st.Stopped || len(st.Subagents) > 0 || len(st.Instructions) > 0 {
			ids = append(ids, s.toolID(id))
		}
	}
	return ids
}

// Holds reports whether the hook with a ticket must wait for its reply.
func (m *Mapper) Holds(ticket string) bool { return m.holder(ticket) != nil }

// HangUp forgets a hook that the tool no longer waits for.
func (m *Mapper) HangUp(ticket string) {
	if s := m.holder(ticket); s != nil {
		s.Steering.forget(ticket)
	}
}

// Expire replies to a held hook before the tool gives up on it.
func (m *Mapper) Expire(ticket string, now time.Time) Result {
	c := &call{mapper: m, session: m.holder(ticket), now: now}
	if c.session != nil && c.session.Steering.waker == ticket {
		c.replyTo(ticket, nil)
	} else if c.session != nil {
		c.abandonHeld("the pause lasted as long as the hook may wait")
	}
	return c.result
}

func (m *Mapper) holder(ticket string) *session {
	for _, s := range m.sessions {
		if s.Steering.waker == ticket || slices.ContainsFunc(s.Steering.held, func(h heldCall) bool { return h.ticket == ticket }) {
			return s
		}
	}
	return nil
}

func (st *steering) forget(ticket string) {
	st.held = slices.DeleteFunc(st.held, func(h heldCall) bool { return h.ticket == ticket })
	if st.waker == ticket {
		st.waker = ""
	}
}

func (c *call) replyTo(ticket string, body []byte) {
	c.session.Steering.forget(ticket)
	c.result.Steering.Replies = append(c.result.Steering.Replies, Reply{Question: ticket, Body: body})
}

// obey accepts or rejects a command other than an answer.
func (c *call) obey() {
	if no := c.tryCommand(); no != nil {
		c.reject(no.reason, no.detail)
		return
	}
	c.result.Changed = true
	c.settleSteering()
}

func (c *call) tryCommand() *refusal {
	m, command := c.mapper, c.text("type")
	if !slices.Contains(m.tool.steeringCommands(m.options), command) {
		return &refusal{"unsupported", m.tool.Title + " does not support this command; use its own window"}
	}
	for id, s := range m.sessions {
		if s.ID == c.text("session") && !s.Ended && !s.Started.IsZero() {
			c.sessionID, c.session = id, s
		}
	}
	switch {
	case c.sessionID == "":
		return &refusal{"invalid", "the session is not open"}
	case len(c.text("id")) > maxNameBytes:
		return &refusal{"invalid", "the command's id is too long"}
	case command == cancelCommand:
		return c.cancel()
	case command == pauseCommand:
		return c.pause()
	case command == resumeCommand:
		return c.resume()
	}
	return c.instruct()
}

// accept acknowledges the command and returns it.
func (c *call) accept() order {
	c.emit("control.accepted", "", object{}).causedBy(c.order)
	return c.order
}

// keepSender lets a retry of the command in force keep its first sender. Only a
// retry that follows a restart gets this far.
func (c *call) keepSender(inForce order) {
	if c.order.id == inForce.id {
		c.order = inForce
	}
}

// emitPhase reports the outcome of a command, or a change of what it brought about.
func (c *call) emitPhase(phase string, command order) {
	d := c.emit("progress.status", phase, object{"phase": phase})
	d.causedBy(command)
	d.Severity, c.result.Changed = "notice", true
}

// steer maps a hook, and uses its reply for the commands that wait.
func (c *call) steer(mapping func(*call)) {
	st := &c.session.Steering
	if c.origin.Rewakes { // the event's other hook is the one to map
		c.holdWaker()
		if c.hook != promptHook || c.name("prompt_id") == c.session.prompt { // else a run is about to start
			c.settleSteering()
		}
		return
	}
	stops := c.mustStop()
	if !stops || (c.hook != preToolUse && c.hook != promptHook) { // those would never take place
		mapping(c)
	}
	if c.hook == promptHook {
		c.session.prompt = c.name("prompt_id")
	}
	if canHold := c.origin.MayWait > 0; canHold != st.CanHold && c.mapper.tool.can.pause && c.mapper.tool.installs(c.hook) {
		st.CanHold, c.result.Changed = canHold, true
	}
	switch {
	case stops:
		c.stop()
	case c.origin.Ticket == "":
	case st.Pause != "" && c.hook == preToolUse:
		c.holdCall()
	default:
		c.addContext()
	}
	c.settleSteering()
}

// settleSteering does what waits for the session to be idle.
func (c *call) settleSteering() {
	st := &c.session.Steering
	if c.session.Run.ID != "" {
		st.Interrupted = false
		return
	}
	if (st.Cancel != "" || (st.Pause != "" && !st.Paused)) && len(c.session.openSubagents()) == 0 {
		if st.Cancel != "" { // the agent stopped by itself, or only subagents worked
			c.emitPhase(aep.PhaseStopped, st.cancelOrder())
			st.forgetCancel()
		}
		c.showPause()
	}
	c.deliverToIdle()
}

// runCancelled ties the run.cancelled d to the command that asked for it. It also
// ends a pause, so the person at the keyboard can take the session back.
func (c *call) runCancelled(d *Draft) {
	st := &c.session.Steering
	if st.Cancel != "" {
		d.Data["by"], d.Data["reason"] = "control", st.reason
		prune(d.Data)
		d.causedBy(st.cancelOrder())
	}
	st.forgetCancel()
	st.Interrupted = true
	if c.hook == promptHook { // the interrupt is only inferred
		st.Paused = false
	} else {
		c.endPause(order{id: d.ID})
	}
}

// endSteering lets all hooks go, because the session ends or is forgotten.
func (c *call) endSteering() {
	c.releaseHeld(nil)
	c.dropInstructions("session-ended", 0)
	c.releaseWaker()
	c.session.Steering = steering{}
}

// suspendSteering settles what cannot outlive the adapter. A pause and a cancel do.
func (c *call) suspendSteering() {
	c.dropInstructions("adapter-stopped", 0)
	c.releaseWaker()
	c.abandonHeld("the adapter stopped during the pause")
}
