package hooks

import (
	"strings"
	"testing"
)

const whichStore = `"questions":[{"question":"Which store?","options":[{"label":"Redis"},{"label":"SQLite"}]}]`

// shown checks that a result has a question which only the tool can answer.
func (r *rig) shown(result Result, kind, prompt string) {
	r.t.Helper()
	for _, d := range result.Events {
		if d.Type != "attention.requested" {
			continue
		}
		wantJSON(r.t, []any{d.Data["kind"], d.Data["prompt"], d.Data["respond_via"], d.Data["options"], result.Question},
			string(encode([]any{kind, prompt, []string{"oob"}, nil, ""})))
		if strings.Contains(string(encode(d.Data)), "PRIVATE") {
			r.t.Errorf("a file's content is in %s", encode(d.Data))
		}
		r.expect(r.answer(d.ID, `{"option":"1"}`), "control.rejected")
		return
	}
	r.t.Fatalf("no question in %v", result.Events)
}

// R1412
func TestCodexUserInputIsShown(t *testing.T) {
	r, call := newRig(t, codex), `"turn_id":"t","tool_name":"request_user_input","tool_use_id":"c","tool_input":{`+whichStore+`}`
	r.shown(r.fire("PreToolUse", call), "form", "Which store?")
	r.expect(r.fire("PostToolUse", call), "attention.resolved tool.completed")
	r.shown(r.fire("PreToolUse", call), "form", "Which store?")
	r.expect(r.fire("PreToolUse", `"agent_id":"other"`), "tool.requested")
	r.expect(r.fire("PreToolUse", `"turn_id":"t"`), "tool.requested attention.resolved")
}

func TestQwenCodeShowsWhatAHookCannotApprove(t *testing.T) {
	r := newRig(t, qwenCode)
	r.shown(r.fire("PermissionRequest", `"tool_name":"ask_user_question","tool_input":{`+whichStore+`}`), "form", "Which store?")
	r.shown(r.fire("PermissionRequest", `"tool_name":"exit_plan_mode"`), "permission", "Permission requested: exit_plan_mode")
}

// R1412
func TestGeminiCLIDialogsAreShown(t *testing.T) {
	r := newRig(t, geminiCLI)
	f := func(details, kind, prompt string) {
		t.Helper()
		r.shown(r.fire("Notification", `"notification_type":"ToolPermission","details":{`+details+`}`), kind, prompt)
		if n := len(r.sessions["s"].Questions); n != 1 {
			t.Errorf("%s: %d questions are open", details, n)
		}
	}
	f(`"type":"exec","command":"make"`, "permission", "Permission requested: run_shell_command — make")
	f(`"type":"edit","filePath":"/a","newContent":"PRIVATE","fileDiff":"PRIVATE"`, "permission", "Permission requested: edit — /a")
	f(`"type":"mcp","serverName":"ci","toolName":"deploy"`, "permission", `Permission requested: the tool "deploy" of the MCP server "ci"`)
	f(`"type":"info","urls":["https://a.example"]`, "permission", "Permission requested: info — https://a.example")
	f(`"type":"ask_user"`, "input", "gemini-cli requests input")
	r.expect(r.fire("AfterTool"), "attention.resolved tool.completed")
}

// R1413
func TestGeminiCLIRequestsAreNoCompactions(t *testing.T) {
	r := newRig(t, geminiCLI)
	r.fire("BeforeAgent")
	r.expect(r.fire("PreCompress", `"trigger":"auto"`), "")
	r.expect(r.fire("PreCompress", `"trigger":"manual"`), "session.compacted")
}

// R1412
func TestOpenCodeQuestionsAreShownOnce(t *testing.T) {
	r := newRig(t, openCode)
	tool := func(kind string) Result {
		return r.post([]byte(`{"kind":"` + kind + `","input":{"tool":"question","sessionID":"s","callID":"c"},"output":{"args":{` + whichStore + `}}}`))
	}
	const asked = `"id":"q","tool":{"callID":"c"},` + whichStore
	r.shown(tool("tool.before"), "form", "Which store?")
	r.expect(tool("tool.after"), "attention.resolved tool.completed")
	tool("tool.before")
	r.expect(r.bus("question.asked", asked), "")
	r.expect(r.bus("question.replied", `"requestID":"q"`), "attention.resolved")
	r.shown(r.bus("question.asked", asked), "form", "Which store?")
	r.expect(r.bus("question.rejected", `"requestID":"q"`), "attention.resolved")
}

// R1414
func TestOpenCodeRunEndsByItsLastError(t *testing.T) {
	f := func(name, status, want string) Draft {
		t.Helper()
		r := newRig(t, openCode)
		r.bus("message.updated", `"info":{"role":"user","id":"a"}`)
		r.bus("session.error", `"error":{"name":"`+name+`","data":{"message":"no credit"}}`)
		r.bus("session.status", `"status":{"type":"`+status+`"}`)
		defer func() { r.expect(r.bus("session.idle", `"time":2`), "") }()
		return r.expect(r.bus("session.idle", `"time":1`), want)
	}
	wantJSON(t, f("APIError", "idle", "run.failed").Data, `{"reason":"api_error","error":{"message":"no credit"}}`)
	f("MessageAbortedError", "idle", "run.cancelled")
	f("ContextOverflowError", "busy", "run.finished")
}
