package hooks

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// maxHeldCalls bounds the hooks that a paused session holds. More are denied.
const maxHeldCalls = 64

// pausableCall returns the row of a PreToolUse that can wait for control.resume.
func pausableCall(mapping func(*call)) Hook {
	return Hook{Name: preToolUse, mapping: mapping, MayWait: 12 * time.Hour, StatusMessage: "Sluice: waits here while the session is paused"}
}

var pausedCallReply = encode(object{"hookSpecificOutput": callDenial("The session is paused through Sluice. Stop, and wait for the user.")})

// heldCall is a PreToolUse hook that waits for the end of a pause.
type heldCall struct{ ticket, subagent string }

func (c *call) pause() *refusal {
	st := &c.session.Steering
	c.keepSender(st.pauseOrder())
	switch {
	case !st.CanHold:
		return &refusal{"refused", `the session's hooks may wait only 3 s: run "sluice adapter install" again, and restart ` + c.mapper.tool.Title}
	case st.Cancel != "" && c.session.Run.ID != "":
		return &refusal{"busy", "the run is being cancelled"}
	}
	paused := st.Paused
	command := c.accept()
	st.Pause = command.id
	st.PauseBy = command.by
	st.Paused = false
	if paused { // each command has an outcome
		c.showPause()
	}
	return nil
}

func (c *call) resume() *refusal {
	st := &c.session.Steering
	if st.Pause == "" {
		return &refusal{"invalid", "the session is not paused"}
	}
	st.Paused = true // so that the command has an outcome
	c.endPause(c.accept())
	return nil
}

// showPause reports that a pause has taken effect.
func (c *call) showPause() {
	if st := &c.session.Steering; st.Pause != "" && !st.Paused {
		st.Paused = true
		c.emitPhase(aep.PhasePaused, st.pauseOrder())
	}
}

func (c *call) endPause(cause order) {
	st := &c.session.Steering
	if st.Paused {
		c.emitPhase(aep.PhaseResumed, cause)
	}
	st.Pause = ""
	st.PauseBy = ""
	st.Paused = false
	c.releaseHeld(nil)
}

func (c *call) holdCall() {
	st := &c.session.Steering
	c.showPause()
	if len(st.held) == maxHeldCalls {
		c.replyTo(c.origin.Ticket, pausedCallReply)
		return
	}
	st.held = append(st.held, heldCall{c.origin.Ticket, c.subagent()})
}

func (c *call) releaseHeld(reply []byte) {
	for _, h := range slices.Clone(c.session.Steering.held) {
		c.replyTo(h.ticket, reply)
	}
}

// abandonHeld ends the wait of held calls without letting them run. It cancels
// the run if the tool allows that. Otherwise the session stays paused.
func (c *call) abandonHeld(reason string) {
	st := &c.session.Steering
	switch {
	case len(st.held) == 0:
	case !c.mapper.tool.can.cancel:
		c.releaseHeld(pausedCallReply)
	default:
		c.stopSession(st.pauseOrder(), reason)
	}
}
