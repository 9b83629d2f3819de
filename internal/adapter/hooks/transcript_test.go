package hooks

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

const (
	inTranscript = `"transcript_path":"t"`
	callOne      = `"tool_use_id":"c1",` + makeCall
)

// transcriptRig is a rig whose session has a transcript, an open run and the call c1.
type transcriptRig struct {
	*rig
	text []byte
}

func newTranscriptRig(t *testing.T, tool *Tool) *transcriptRig {
	r := &transcriptRig{rig: newRig(t, tool)}
	r.options.Words = true
	r.options.Tail = func(_ string, from int64, read func([]byte) bool) int64 {
		for line := range bytes.Lines(r.text[from:]) {
			if !read(line) {
				break
			}
			from += int64(len(line))
		}
		return from
	}
	r.write(-time.Hour, codexMessage("s", "Yesterday"))
	r.fire(promptHook, inTranscript)
	r.expect(r.fire(preToolUse, callOne), "tool.requested")
	return r
}

// write adds a record, some time from now.
func (r *transcriptRig) write(after time.Duration, members string) {
	r.text = fmt.Appendf(r.text, `{"timestamp":%s,%s}`+"\n", encode(r.now.Add(after)), members)
}

func (r *transcriptRig) watchAfter(d time.Duration) Result {
	r.now = r.now.Add(d)
	return r.check(r.WatchTranscripts(r.now))
}

func codexItem(members string) string {
	return `"type":"event_msg","payload":{"type":"item_completed","item":{"type":"CommandExecution","id":"c1",` + members + `}}`
}

func codexMessage(thread, text string) string {
	const format = `"payload":{"type":"item_completed","thread_id":%q,"item":{"type":"AgentMessage","content":[{"type":"Text","text":%q}]}}`
	return fmt.Sprintf(format, thread, text)
}

func codexOutput(text string) string {
	return fmt.Sprintf(`"type":"response_item","payload":{"type":"function_call_output","call_id":"c1","output":%q}`, text)
}

func claudeDenial(members string) string {
	return `"message":{"content":[{"type":"tool_result","tool_use_id":"c1"}]},"toolDenialKind":"user-rejected",` + members
}

// R2848
func TestCodexMessagesKeepTheirPlaceAmongHooks(t *testing.T) {
	r := newTranscriptRig(t, codex)
	r.write(0, codexMessage("child", "Not the main agent"))
	r.write(0, codexMessage("s", "First"))
	r.write(time.Second, codexMessage("s", "Last"))
	result := r.fire(preToolUse, lsCall)
	r.expect(result, replied+" tool.requested")
	wantJSON(t, result.Events[0].Data, `{"text":"First"}`)
	r.now = r.now.Add(time.Second)
	r.expect(r.fire("Stop", `"last_assistant_message":"Last"`), replied+" run.finished")
}

// R2849
func TestCodexCommandThatFails(t *testing.T) {
	failed := codexItem(`"status":"failed","exit_code":2,"aggregated_output":"no"`)
	wantFailure := func(d Draft) {
		t.Helper()
		data := published(d, "metadata")
		wantJSON(t, []any{data["status"], data["exit_code"], data["tool"], d.Cause != ""}, `["error",2,{"name":"Bash","call_id":"c1"},true]`)
	}
	r := newTranscriptRig(t, codex)
	r.write(0, failed)
	r.expect(r.watchAfter(0), "")
	wantFailure(r.expect(r.fire("PostToolUse", callOne), "tool.completed"))

	r = newTranscriptRig(t, codex) // in the background
	r.write(0, codexOutput("Chunk ID: 1\nProcess running with session ID 7\n"))
	r.expect(r.fire("Stop"), "run.finished")
	r.write(0, failed)
	r.expect(r.watchAfter(0), "")
	wantFailure(r.expect(r.watchAfter(statusLag+1), "tool.completed"))
	r.expect(r.fire("PostToolUse", callOne), "")

	r = newTranscriptRig(t, codex)
	r.write(0, codexItem(`"status":"completed","exit_code":0`))
	wantJSON(t, r.expect(r.fire("PostToolUse", callOne), "tool.completed").Data["status"], `null`)
}

// R1420, R2849, R2850
func TestCallsThatNoHookEnds(t *testing.T) {
	const inWindow = "attention.resolved attention.answered"
	f := func(tool *Tool, asks bool, answer, record, want string) {
		t.Helper()
		r := newTranscriptRig(t, tool)
		var question string
		if asks {
			question = r.fire("PermissionRequest", makeCall).Question
		}
		if answer != "" {
			r.answer(question, answer)
		}
		r.write(0, record)
		if d := r.expect(r.watchAfter(0), want); want == inWindow {
			wantJSON(t, []any{d.Subject, d.Data}, `["`+question+`",{"answer":{"option":"deny"},"via":"oob"}]`)
		}
		if open := r.sessions["s"].calls; len(open) > 0 {
			t.Errorf("after %s, the call is open", record)
		}
	}
	const deny, byConfig = `{"option":"deny"}`, `"permissionDecision":{"decision":"reject","source":"config"}`
	f(claudeCode, true, "", claudeDenial(`"toolDenialByPerson":true`), inWindow)
	f(claudeCode, true, "", claudeDenial(`"permissionDecision":{"decision":"reject","source":"user_reject"}`), inWindow)
	f(claudeCode, false, "", claudeDenial(byConfig), "tool.denied")
	f(claudeCode, true, deny, claudeDenial(byConfig), "")
	f(claudeCode, false, "", claudeDenial(`"toolDenialBeforeRun":true`), "")
	f(claudeCode, false, "", claudeDenial(`"toolCallEnded":"stopped_during_run"`), "tool.failed")
	f(codex, true, "", codexItem(`"status":"declined"`), inWindow)
	f(codex, true, deny, codexItem(`"status":"declined"`), "")
	f(codex, false, "", codexOutput(`exec_command failed: CreateProcess { message: "Rejected(\"approval request failed\")" }`), "tool.denied")
	f(codex, false, "", codexOutput("apply_patch verification failed: Failed to find expected lines"), "tool.failed")
}

func TestTranscriptsAreBounded(t *testing.T) {
	r := newTranscriptRig(t, codex)
	for i := range maxTranscripts {
		r.fire("PostCompact", fmt.Sprintf(`"transcript_path":"%d"`, i))
	}
	if n := len(r.sessions["s"].transcripts); n != maxTranscripts {
		t.Errorf("the session follows %d files", n)
	}
}

func FuzzTranscript(f *testing.F) {
	f.Add(codexItem(`"status":"failed","exit_code":2`))
	f.Add(codexMessage("s", "Hi"))
	f.Add(claudeDenial(`"toolDenialByPerson":true`))
	f.Fuzz(func(t *testing.T, members string) {
		for _, tool := range []*Tool{claudeCode, codex} {
			r := newTranscriptRig(t, tool)
			r.fire("PermissionRequest", makeCall)
			r.write(0, members)
			r.watchAfter(0)
			r.fire("SessionEnd")
		}
	})
}

// R2850
func TestAnotherProcessDoesNotEndAWaitingCall(t *testing.T) {
	r := newTranscriptRig(t, claudeCode)
	id := r.fire("PermissionRequest", makeCall).Question
	r.write(0, `"message":{"content":[{"type":"tool_result","tool_use_id":"c1"}]},"toolDenialKind":"interrupted","toolCallEnded":"end_unknown"`)
	r.expect(r.watchAfter(time.Second), "")
	r.expect(r.answer(id, `{"option":"allow"}`), wasAnswered)
}
