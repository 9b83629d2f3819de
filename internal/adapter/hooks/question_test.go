package hooks

import (
	"fmt"
	"testing"
	"time"
)

const (
	makeCall = `"tool_name":"Bash","tool_input":{"command":"make"}`
	lsCall   = `"tool_name":"Bash","tool_input":{"command":"ls"}`
)

// output returns the hookSpecificOutput of an accepted answer.
func (r *rig) output(result Result) payload {
	r.t.Helper()
	r.expect(result, "control.accepted attention.answered attention.resolved")
	return decode[payload](r.t, result.Replies[0].Body).child("hookSpecificOutput")
}

func (r *rig) expectInvalid(id string, answers ...string) {
	r.t.Helper()
	for _, a := range answers {
		result := r.answer(id, a)
		if d := lastEvent(result); d.Data["reason"] != "invalid" || d.Cause != "command" || result.Replies != nil {
			r.t.Fatalf("answer %s: %+v", a, result)
		}
	}
}

// R1420
func TestPermissionAnswers(t *testing.T) {
	const allowed, denied = `{"behavior":"allow"}`, `{"behavior":"deny","message":"The user denied this request."}`
	for _, tool := range []*Tool{claudeCode, codex} {
		for a, want := range map[string]string{
			`{"option":"allow"}`:               allowed,
			`{"text":" ALLOW "}`:               allowed,
			`{"option":"deny"}`:                denied,
			`{"text":"Deny"}`:                  denied,
			`{"text":"allow only tests"}`:      `{"behavior":"deny","message":"allow only tests"}`,
			`{"option":"deny","text":"allow"}`: `{"behavior":"deny","message":"allow"}`,
		} {
			r := newRig(t, tool)
			id := r.fire("PermissionRequest", makeCall).Question
			r.expectInvalid(id, `null`, `{}`, `"allow"`, `{"text":" "}`, `{"option":"yes","text":"allow"}`,
				`{"option":false,"text":"allow"}`, `{"option":"allow","values":{"1":"1"}}`)
			wantJSON(t, r.output(r.answer(id, a)), `{"hookEventName":"PermissionRequest","decision":`+want+`}`)
			r.expectInvalid(id, a)
		}
	}
}

func TestPlanApprovalRepeatsTheInput(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fire("PermissionRequest", `"tool_name":"ExitPlanMode","tool_input":{"plan":"p"}`).Question
	wantJSON(t, r.output(r.answer(id, `{"option":"allow"}`))["decision"], `{"behavior":"allow","updatedInput":{"plan":"p"}}`)
}

func TestUnansweredQuestionMakesNoDecision(t *testing.T) {
	f := func(types string, end func(r *rig, id string) Result) {
		t.Helper()
		r := newRig(t, claudeCode)
		id := r.fire("PermissionRequest", makeCall).Question
		r.now = r.now.Add(time.Minute)
		result := end(r, id)
		r.expect(result, types)
		wantJSON(t, result.Replies, `[{"Question":"`+id+`","Body":null}]`)
		r.expect(r.Timeout(id, r.now), "")
		r.expectInvalid(id, `{"option":"allow"}`)
	}
	f("attention.requested attention.timeout", func(r *rig, id string) Result { return r.check(r.Timeout(id, r.now)) })
	f("attention.resolved", func(r *rig, id string) Result { return r.check(r.Dismiss(id, r.now)) })
	f("attention.requested attention.timeout", func(r *rig, _ string) Result { return r.check(r.Close(r.now)) })
	for hook, types := range map[string]string{
		"PostToolUse": "tool.completed", "Stop": "run.finished",
		"UserPromptSubmit": "run.cancelled run.started", "SessionEnd": "run.cancelled session.ended",
	} {
		f("attention.resolved "+types, func(r *rig, _ string) Result { return r.fire(hook, makeCall) })
	}
}

func TestQuestionSurvivesParallelWork(t *testing.T) {
	r := newRig(t, claudeCode)
	request := lastEvent(r.fire("PreToolUse", makeCall, `"tool_use_id":"a"`))
	r.fire("PreToolUse", lsCall, `"tool_use_id":"b"`)
	asked := lastEvent(r.fire("PermissionRequest", makeCall))
	r.fire("PermissionRequest", makeCall, `"agent_id":"child"`)
	r.expect(r.fire("PostToolUse", lsCall, `"tool_use_id":"b"`), "tool.completed")
	done := r.expect(r.fire("PostToolUse", `"tool_use_id":"a"`), "attention.resolved tool.completed")
	if asked.Cause != request.ID || done.Cause != request.ID {
		t.Errorf("causes = %q and %q, want %q", asked.Cause, done.Cause, request.ID)
	}
	r.expect(r.fire("Stop"), "run.finished")
	r.expect(r.fire("SubagentStop", `"agent_id":"child"`), "attention.resolved delegation.subagent.stopped")
}

func TestAnswerMustNameTheQuestionsSession(t *testing.T) {
	r := newRig(t, codex)
	r.expectInvalid(r.fire("PermissionRequest", `"session_id":"other"`).Question, `{"option":"allow"}`)
}

func TestQuestionsLeftToTheTool(t *testing.T) {
	f := func(wait time.Duration, hook, members string) {
		t.Helper()
		r := newRig(t, claudeCode)
		r.SetWaits(Waits{wait, wait, wait})
		result := r.fire(hook, members)
		wantJSON(t, []any{result.Question, lastEvent(result).Data["respond_via"]}, `["",["oob"]]`)
		r.expectInvalid(lastEvent(result).ID, `{"option":"allow"}`)
		r.expect(r.fire("Notification", `"notification_type":"permission_prompt"`), "")
	}
	f(0, "PermissionRequest", makeCall)
	f(time.Minute, "PermissionRequest", `"tool_name":"AskUserQuestion"`)
	f(time.Minute, "Notification", `"notification_type":"permission_prompt"`)
	f(time.Minute, "Elicitation", `"mode":"url"`)
	f(time.Minute, "Elicitation", `"requested_schema":{"properties":{"a":{"type":"object"}}}`)
}

// Covers R4971.
func TestFormValuesAreChecked(t *testing.T) {
	f := func(property, valid, want string, invalid ...string) {
		t.Helper()
		r := newRig(t, claudeCode)
		id := r.fire("Elicitation", `"requested_schema":{"required":["a"],"properties":{"a":`+property+`}}`).Question
		r.expectInvalid(id, `{}`, `{"option":"allow"}`, `{"values":{}}`)
		for _, value := range append(invalid, `null`, `""`, `{}`, `[]`, `[[]]`, want+`,"extra":1`) {
			r.expectInvalid(id, fmt.Sprintf(`{"values":{"a":%s}}`, value))
		}
		wantJSON(t, r.output(r.answer(id, valid))["content"], `{"a":`+want+`}`)
	}
	f(`{"type":"integer","minimum":1,"maximum":3}`, `{"text":"2"}`, `2`, `0`, `4`, `1.5`, `"2"`)
	f(`{"type":"integer"}`, `{"values":{"a":9007199254740991}}`, `9007199254740991`, `9007199254740993`, `1234567890123456789`)
	f(`{"type":"number"}`, `{"text":"-9007199254740991"}`, `-9007199254740991`, `-1234567890123456789`)
	f(`{"type":"boolean"}`, `{"text":"false"}`, `false`, `1`, `"true"`)
	f(`{"type":"string","maxLength":2}`, `{"text":"éé"}`, `"éé"`, `"abc"`, `true`)
	f(`{"enum":["x","y"]}`, `{"option":"y"}`, `"y"`, `"z"`, `["x"]`)
	f(`{"oneOf":[{"const":"1","title":"2"},{"const":"2","title":"4"}]}`, `{"text":"2"}`, `"1"`, `"4"`)
	f(`{"type":"array","maxItems":2,"items":{"enum":["x","y","z"]}}`, `{"option":"x"}`, `["x"]`,
		`["w"]`, `["x","x"]`, `["x","y","z"]`)
}

func TestTextAnswerIsNotAChoiceID(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fire("PermissionRequest", `"tool_name":"AskUserQuestion"`,
		`"tool_input":{"questions":[{"question":"Replicas?","options":[{"label":"5"},{"label":"10"}]}]}`).Question
	r.expectInvalid(id, `{"text":"2"}`)
	decision := r.output(r.answer(id, `{"text":"3"}`)).child("decision")
	wantJSON(t, decision.child("updatedInput")["answers"], `{"Replicas?":"3"}`)
}

func TestElicitationWithoutFields(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fire("Elicitation", `"requested_schema":{"type":"object"}`).Question
	r.expectInvalid(id, `{"values":{}}`, `{"text":"maybe"}`)
	wantJSON(t, r.output(r.answer(id, `{"text":"Decline"}`))["action"], `"decline"`)
}

// R1411
func TestElicitationAnsweredInTheTool(t *testing.T) {
	const accepted = `"mcp_server_name":"db","elicitation_id":"e","action":"accept","content":{"pin":1234}`
	r := newRig(t, claudeCode)
	r.fire("Elicitation", `"mcp_server_name":"web"`)
	r.fire("Elicitation", `"mcp_server_name":"db"`)
	result := r.fire("ElicitationResult", accepted)
	r.expect(result, "attention.answered attention.resolved")
	wantJSON(t, result.Events[0].Data, `{"answer":{"option":"accept"},"via":"oob"}`)
	r.expect(r.fire("ElicitationResult", accepted), "")
	r.expect(r.fire("ElicitationResult", `"mcp_server_name":"web","action":"cancel"`), "attention.resolved")
}
