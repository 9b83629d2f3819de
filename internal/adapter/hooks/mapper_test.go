package hooks

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestClaudeCodeSessionAtMetadata(t *testing.T) {
	r := newRig(t, claudeCode)
	f := func(hook, members, eventType, data string) {
		t.Helper()
		r.now = r.now.Add(time.Second)
		wantJSON(t, published(r.expect(r.fire(hook, members), eventType), "metadata"), data)
	}
	f("SessionStart", `"source":"startup","cwd":"/private"`, "session.started", `{"client":{"name":"claude-code"},"trigger":"startup"}`)
	f("UserPromptSubmit", `"prompt":"private"`, "run.started", `{"trigger":"user"}`)
	f("PostToolUseFailure", makeCall+`,"error":"private","duration_ms":7`, "tool.failed",
		`{"tool":{"name":"Bash"},"error":{"type":"tool_error"},"duration_ms":7}`)
	f("PermissionDenied", makeCall+`,"reason":"private"`, "tool.denied", `{"tool":{"name":"Bash"},"by":"policy"}`)
	f("SubagentStart", `"agent_id":"a","agent_type":"Plan"`, "delegation.subagent.started", `{"agent_type":"Plan"}`)
	f("StopFailure", `"agent_id":"a","error":"private text"`, "error.raised", `{"code":"unknown"}`)
	f("SubagentStop", `"agent_id":"a"`, "delegation.subagent.stopped", `{"duration_ms":2000}`)
	f("TaskCreated", `"task_id":"1","task_subject":"private"`, "progress.task.planned", `{"task":{"id":"1"}}`)
	f("TaskCompleted", `"task_id":"1"`, "progress.task.completed", `{"task":{"id":"1"}}`)
	f("TeammateIdle", `"teammate_name":"private"`, "agent.idle", `{"reason":"teammate_idle"}`)
	f("ConfigChange", `"source":"skills","file_path":"/private"`, "x.claude-code.session.config_change", `{"source":"skills"}`)
	f("StopFailure", `"error":"rate_limit","error_details":"private"`, "run.failed", `{"reason":"rate_limit","error":{},"duration_ms":10000}`)
	f("Notification", `"notification_type":"idle_prompt","message":"private"`, "progress.status", `{}`)
	f("SessionEnd", `"reason":"logout"`, "session.ended", `{"reason":"normal","runs":1,"duration_ms":13000}`)
}

// R1410
func TestResumedSession(t *testing.T) {
	r := newRig(t, claudeCode)
	r.expect(r.fire("PreToolUse"), "session.started run.started tool.requested")
	r.expect(r.fire("SessionStart", `"source":"compact"`), "")
	r.expect(r.fire("SessionStart", `"source":"resume"`), "run.cancelled progress.status")
	r.expect(r.fire("SessionEnd"), "session.ended")
	r.expect(r.fire("PostToolUse"), "tool.completed")
	d := r.expect(r.fire("SessionStart", `"source":"resume"`), "session.started")
	wantJSON(t, []any{d.Session, d.Data["parent"]}, `["s.2",{"session":"s"}]`)
}

// R1400
func TestCodexTurnsAreRuns(t *testing.T) {
	const first, second = `"turn_id":"t1"`, `"turn_id":"t2"`
	r := newRig(t, codex)
	r.fire("UserPromptSubmit", first)
	r.expect(r.fire("UserPromptSubmit", first), "")
	r.expect(r.fire("PreToolUse", `"turn_id":"t9","agent_id":"child"`), "tool.requested")
	r.expect(r.fire("UserPromptSubmit", second), "run.cancelled run.started")
	wantJSON(t, r.expect(r.fire("PostToolUse", first), "tool.completed").Run, `"t1"`)
	r.expect(r.fire("Stop", first), "")
	wantJSON(t, r.expect(r.fire("Stop", second), "run.finished").Run, `"t2"`)
	r.expect(r.fire("Stop", second), "")
	interrupted := r.fire("Interrupt", `"turn_id":"t3","reason":"auto_review"`)
	wantJSON(t, r.expect(interrupted, "run.started run.cancelled").Data, `{"by":"policy"}`)
}

func (r *rig) restart() Result {
	r.t.Helper()
	snapshot := r.Snapshot()
	r.Mapper = NewMapper(r.tool, r.options)
	result, err := r.Restore(snapshot, r.now)
	if err != nil || strings.Contains(string(snapshot), "make") {
		r.t.Fatalf("snapshot %s has content or fails: %v", snapshot, err)
	}
	return r.check(result)
}

func TestRestartKeepsTheRunAndItsDialog(t *testing.T) {
	r := newRig(t, claudeCode)
	r.fire("PermissionRequest", makeCall)
	r.expect(r.restart(), "attention.requested attention.timeout")
	r.expect(r.fire("Stop"), "attention.resolved run.finished")
}

func TestAnyOrderOfHooksEndsEverythingOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	members := []string{
		makeCall, `"turn_id":"t1"`, `"turn_id":"t2"`, `"agent_id":"a"`, `"source":"resume"`,
		`"agent_id":"b","agent_type":"Plan"`, `"background_tasks":[{"id":"a"}]`,
		`"notification_type":"agent_needs_input"`, `"tool_input":[1],"tool_response":2,"duration_ms":-1,"error":{}`,
	}
	for _, tool := range []*Tool{claudeCode, codex} {
		r := newRig(t, tool)
		for range 600 {
			r.fire(tool.Hooks[random.IntN(len(tool.Hooks))].Name, members[random.IntN(len(members))])
			if random.IntN(30) == 0 {
				r.restart()
			}
		}
		r.fire("SessionEnd")
		for unit, state := range r.units {
			if state == "open" {
				t.Errorf("%s: %s never ends", tool.Name, unit)
			}
		}
	}
}

func TestStateIsBounded(t *testing.T) {
	r := newRig(t, codex)
	for range maxOpenCalls + 1 {
		r.fire("PreToolUse")
	}
	for range maxQuestions + 1 {
		r.fire("PermissionRequest")
	}
	if s := r.sessions["s"]; len(s.calls) != maxOpenCalls || len(s.Questions) != maxQuestions {
		t.Errorf("%d calls and %d questions", len(s.calls), len(s.Questions))
	}
	r.now = r.now.Add(time.Second)
	var result Result
	for i := range maxSessions {
		result = r.fire("SessionStart", fmt.Sprintf(`"session_id":"%d"`, i))
	}
	if len(r.sessions) != maxSessions || len(result.Replies) != maxQuestions {
		t.Errorf("%d sessions, %d hooks released", len(r.sessions), len(result.Replies))
	}
}

func TestMalformedPayloadIsRefused(t *testing.T) {
	r := newRig(t, claudeCode)
	for _, text := range []string{
		``, `null`, `[]`, `{"session_id":"s"}`, `{"hook_event_name":"Stop","session_id":1}`,
		`{"hook_event_name":"Stop","session_id":"` + strings.Repeat("s", maxNameBytes+1) + `"}`,
	} {
		if _, err := r.Hook([]byte(text), r.now); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}

func FuzzHookAndAnswer(f *testing.F) {
	const head = `{"session_id":"s","hook_event_name":`
	f.Add(head+`"PermissionRequest",`+makeCall+`}`, `{"text":"no"}`)
	f.Add(head+`"Elicitation","requested_schema":{"properties":{"a":{"enum":["x"]}}}}`, `{"values":{"a":"x"}}`)
	f.Add(head+`"9 Ünknown..Hook!"}`, `{}`)
	f.Fuzz(func(t *testing.T, text, a string) {
		for _, tool := range Tools() {
			r := newRig(t, tool)
			if result, err := r.Hook([]byte(text), r.now); err == nil {
				r.answer(r.check(result).Question, a)
			}
		}
	})
}
