package hooks

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	cancelNotice = "Cancelled through Sluice."
	// maxReasonBytes is more than redaction keeps, so the cut exposes no part of a secret.
	maxReasonBytes = 16 << 10
)

// The replies that end Claude Code's turn. Without the denial, the call would
// still run.
var (
	stopReply      = encode(object{"continue": false, "stopReason": cancelNotice})
	stopCallReply  = encode(object{"continue": false, "stopReason": cancelNotice, "hookSpecificOutput": callDenial(cancelNotice)})
	interruptReply = permissionReply(object{"behavior": "deny", "message": cancelNotice, "interrupt": true})
)

func callDenial(reason string) object {
	return object{"hookEventName": preToolUse, "permissionDecision": "deny", "permissionDecisionReason": reason}
}

// cancel stops the run and all subagents. No hook can end a session, so both
// scopes of the command do the same. Subagents can outlive the latest run. Its ID
// then stands for them all, and so does that of any of their own runs.
func (c *call) cancel() *refusal {
	s := c.session
	c.keepSender(s.Steering.cancelOrder())
	if run := c.text("run"); run != "" && run != cmp.Or(s.Run.ID, s.lastRun) && !s.isSubagentRun(run) {
		return &refusal{"invalid", "the session has no open run with this ID"}
	}
	if s.Run.ID == "" && len(s.openSubagents()) == 0 && len(s.Steering.held) == 0 {
		return &refusal{"refused", "the session is idle, so there is nothing to cancel"}
	}
	reason := c.child("data").text("reason")
	reason = strings.Clone(reason[:min(len(reason), maxReasonBytes)])
	if c.mapper.tool.can.cancel {
		c.stopSession(c.accept(), reason)
		c.reportOpenDialog()
		return nil
	}
	if why := c.mapper.whyNoDaemon(c.sessionID, s); why != "" {
		return &refusal{"unsupported", "only its own window can stop this session: " + why}
	}
	c.cancelInDaemon(c.accept(), reason)
	return nil
}

// stopSession stops what waits for a reply now, and the rest at its next hook.
func (c *call) stopSession(command order, reason string) {
	s, st := c.session, &c.session.Steering
	st.Cancel = command.id
	st.CancelBy = command.by
	st.reason = reason
	st.Stopped = true
	st.Subagents = s.openSubagents()
	c.result.Changed = true
	c.dropInstructions("cancelled", st.queueing)
	stopped := c.interruptQuestions()
	for _, h := range st.held {
		stopped = append(stopped, h.subagent)
	}
	c.releaseHeld(stopCallReply)
	c.endPause(command)
	c.endWork(stopped...)
}

// reportOpenDialog completes a cancel that a dialog holds up. No hook can close it,
// so the run ends only when a person does, which may be hours later.
func (c *call) reportOpenDialog() {
	s := c.session
	if s.Steering.Cancel == "" || len(s.Questions) == 0 {
		return
	}
	c.emitPhase(aep.PhaseStopped, s.Steering.cancelOrder())
	c.result.Events[len(c.result.Events)-1].Data["dialog"] = true
}

// interruptQuestions refuses the questions whose hooks wait, and returns who
// stops because of that. After an MCP form, the agent works until its next hook.
func (c *call) interruptQuestions() (stopped []string) {
	by := c.session.Steering.CancelBy
	for _, q := range slices.Clone(c.session.Questions) {
		switch {
		case !q.held:
		case strings.HasPrefix(q.topic, "tool "):
			c.resolve(q, "dismissed", q.ID, interruptReply).By = by
			stopped = append(stopped, q.subagent)
		default:
			c.resolve(q, "dismissed", q.ID, elicitationReply("cancel", object{})).By = by
		}
	}
	return stopped
}

// mustStop reports whether the hook belongs to cancelled work and can end it. A
// reply stops neither the other calls of a model's turn nor the turn that reports
// a subagent's end, so a cancel lasts until the user's next prompt.
func (c *call) mustStop() bool {
	s, st := c.session, &c.session.Steering
	if !st.Stopped && !slices.Contains(st.Subagents, c.subagent()) {
		return false
	}
	switch c.hook {
	case "PermissionRequest", "Elicitation":
		return true
	case promptHook:
		if underway := st.Cancel != "" && s.Run.ID != ""; !underway && !strings.HasPrefix(c.text("prompt"), taskNotification) {
			c.allowWork()
			return false
		}
	case preToolUse, "PostToolUse":
	default: // the tool ignores "continue" after a failed call
		return false
	}
	return c.origin.Ticket != ""
}

// allowWork ends a cancel, except for subagents that have not heard of it yet.
func (c *call) allowWork() {
	st, open := &c.session.Steering, c.session.openSubagents()
	st.Subagents = slices.DeleteFunc(st.Subagents, func(id string) bool { return !slices.Contains(open, id) })
	st.forgetCancel()
	st.Stopped, c.result.Changed = false, true
}

// stop replies to a hook that mustStop.
func (c *call) stop() {
	switch c.hook {
	case preToolUse:
		c.replyTo(c.origin.Ticket, stopCallReply)
	case promptHook, "PostToolUse":
		c.replyTo(c.origin.Ticket, stopReply)
	default:
		if c.result.Question != "" {
			c.endWork(c.interruptQuestions()...)
		}
		return
	}
	c.endWork(c.subagent())
}

// endWork reports the end of subagents, or for "" of the run. No hook does that
// after a reply that stops them.
func (c *call) endWork(stopped ...string) {
	for _, id := range stopped {
		if sub := c.session.findSubagent(id); sub != nil && id != "" {
			c.stopSubagent(sub, "run.cancelled", object{"by": "control"})
		}
	}
	if slices.Contains(stopped, "") {
		c.cancelRun("control")
	}
}
