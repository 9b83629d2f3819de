package hooks

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

const (
	helper      = byChild + `,"agent_type":"Plan"`
	helperWorks = `"background_tasks":[{"id":"child","type":"subagent","status":"running"}]`
)

// delegate returns a rig whose turn has started a subagent.
func delegate(t *testing.T, tool *Tool) *rig {
	r := newRig(t, tool)
	r.awaitFrom(window, "UserPromptSubmit")
	r.expect(r.awaitFrom(window, "SubagentStart", helper), "delegation.subagent.started")
	return r
}

// R2003, HOOK-9
func TestSubagentThatOutlivesItsTurnHasARun(t *testing.T) {
	for _, tool := range []*Tool{claudeCode, codex} {
		r := delegate(t, tool)
		result := r.fire("Stop")
		r.expect(result, "run.started run.finished")
		own := result.Events[0]
		wantJSON(t, own.Data, `{"trigger":"agent"}`)
		r.restart()
		turn := r.expect(r.fire("UserPromptSubmit"), "run.started")
		call := r.expect(r.fire("PreToolUse", makeCall, helper), "tool.requested")
		asked := r.expect(r.fire("PermissionRequest", makeCall, helper), "attention.requested")
		turnEnd := r.expect(r.fire("Stop", helperWorks), "run.finished")
		end := r.expect(r.fire("SubagentStop", helper), "attention.resolved delegation.subagent.stopped run.finished")
		if own.Cause == "" || call.Run != own.Run || asked.Run != own.Run || end.Run != own.Run || end.Cause != own.ID || turnEnd.Run != turn.Run {
			t.Errorf("the run %+v has %+v, %+v and %+v", own, call, asked, end)
		}
		r.expect(r.fire("PreToolUse", helper), "run.started tool.requested") // a further task
	}
}

// R2003
func TestSubagentWithinItsTurnHasNoRun(t *testing.T) {
	r := delegate(t, claudeCode)
	r.expect(r.fire("PreToolUse", helper), "tool.requested")
	r.expect(r.fire("SubagentStop", helper), "delegation.subagent.stopped")
	r.expect(r.fire("Stop"), "run.finished")
	r.expect(r.fire("SubagentStart", helper), "delegation.subagent.started run.started") // overtaken by Stop

	r = delegate(t, claudeCode)
	r.expect(r.fire("StopFailure", helper), "error.raised")
	r.expect(r.fire("StopFailure"), "run.failed")

	r = delegate(t, vsCode)
	r.expect(r.fire("Stop"), "run.finished")
}

// R2003
func TestSubagentsQuestionOutlivesTheTurn(t *testing.T) {
	r := delegate(t, claudeCode)
	asked := r.expect(r.fire("PermissionRequest", makeCall, helper), "attention.requested")
	r.expect(r.fire("Stop", helperWorks), "run.started run.finished")
	wantJSON(t, asked.Run, `""`)
	r.expect(r.answer(asked.ID, `{"option":"allow"}`), "control.accepted attention.answered attention.resolved")
}

// R2004
func TestSubagentsRunEndsWithoutItsStopHook(t *testing.T) {
	const stopped = "delegation.subagent.stopped "
	f := func(tool *Tool, types string, end func(*rig) Result) {
		t.Helper()
		r := delegate(t, tool)
		r.fire("Stop")
		r.now = r.now.Add(time.Minute)
		r.expect(end(r), types)
	}
	f(claudeCode, "error.raised run.failed", func(r *rig) Result { return r.fire("StopFailure", helper) })
	f(claudeCode, "run.cancelled session.ended", func(r *rig) Result { return r.fire("SessionEnd") })
	f(claudeCode, "run.cancelled progress.status", func(r *rig) Result { return r.fire("SessionStart", resumed) })
	f(claudeCode, stopped+"run.cancelled", func(r *rig) Result { return r.look("idle", r.now.Add(-2*statusLag)) })
	f(claudeCode, "", func(r *rig) Result { return r.look("idle", r.now.Add(-time.Hour)) })
	f(claudeCode, stopped+"run.cancelled run.finished", func(r *rig) Result {
		r.fire("UserPromptSubmit")
		return r.fire("Stop", `"background_tasks":[]`)
	})
	f(codex, stopped+"run.cancelled", func(r *rig) Result { return r.fire("Interrupt", helper) })
	f(codex, "tool.completed "+stopped+"run.cancelled", func(r *rig) Result {
		return r.fire("PostToolUse", `"tool_name":"multi_agent_v1close_agent","tool_input":{"target":"child"}`)
	})
	f(codex, "run.failed", func(r *rig) Result {
		r.NoteRequests([]Request{{Session: "child", Time: r.now, Failed: true, Status: http.StatusBadRequest}}, r.now)
		return r.check(r.FailStalledRuns(r.now.Add(time.Minute)))
	})
	f(claudeCode, stopped+"run.cancelled", func(r *rig) (last Result) {
		r.fire("UserPromptSubmit")
		for i := range maxSubagents {
			last = r.fire("SubagentStart", fmt.Sprintf(`"agent_id":"%d"`, i))
		}
		last.Events = last.Events[1:]
		return last
	})
}

// R2003
func TestSubagentThatSurvivesEscGetsARun(t *testing.T) {
	r := delegate(t, claudeCode)
	r.expect(r.fire("Interrupt"), "run.cancelled")
	r.expect(r.fire("PreToolUse", helper), "run.started tool.requested")

	r = delegate(t, claudeCode)
	r.fire("Interrupt")
	r.now = r.now.Add(time.Minute)
	r.expect(r.look("busy", r.now.Add(-time.Minute)), "run.started")
}

// R1443
func TestCancelNamesASubagentsRun(t *testing.T) {
	r := delegate(t, claudeCode)
	own := r.fire("Stop").Events[0].Run
	r.restart()
	r.expect(r.order(cancelCommand, `"run":"`+own+`"`), "control.accepted")
	result := r.expectReplies(r.await("a", "PreToolUse", helper), "a", wantStopCall)
	r.expect(result, "delegation.subagent.stopped run.cancelled progress.status")
	wantJSON(t, []any{result.Events[1].Run, result.Events[1].Data["by"]}, `["`+own+`","control"]`)
}

// R1444
func TestPauseOutlastsASubagentsCancelledRun(t *testing.T) {
	r := delegate(t, claudeCode)
	r.await("t", "Stop")
	r.order(pauseCommand)
	r.await("a", "PreToolUse", helper)
	wantJSON(t, r.expect(r.fire("Interrupt", helper), "run.cancelled progress.status").Subject, `"paused"`)
}

// R2005
func TestInternalAgentsAreNotReported(t *testing.T) {
	for _, agentType := range []string{`"agent_type":""`, `"agent_type":"reviewer"`} {
		r := newRig(t, claudeCode)
		r.fire("Stop", agentType)
		r.expect(r.fire("PreToolUse", byChild, agentType), "tool.requested")
		r.expect(r.fire("SubagentStop", byChild, agentType), "")
		r.expect(r.fire("SubagentStop", helper), "delegation.subagent.stopped") // its start was missed
	}
}
