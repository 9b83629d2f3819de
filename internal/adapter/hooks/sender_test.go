package hooks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
)

// from makes a grant the sender of the next commands.
func (r *rig) from(grant string) *rig {
	r.sender = grant
	return r
}

// expectBy checks a result's events, each given as "type" or "type=sender".
func (r *rig) expectBy(result Result, want string) Result {
	r.t.Helper()
	var got []string
	for _, d := range result.Events {
		got = append(got, strings.TrimSuffix(d.Type+"="+d.By, "="))
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("events = %v, want [%s]", got, want)
	}
	return result
}

// R1732
func TestHOOK7EveryKindOfQuestionChecksDigests(t *testing.T) {
	f := func(tool *Tool, answer, hook string, members ...string) {
		t.Helper()
		r := newRig(t, tool)
		r.options.DigestOptional = false
		id := r.fire(hook, members...).Question
		respond := func(data string) Result {
			digest, _ := aep.DigestOf([]byte(data))
			return r.answer(id, fmt.Sprintf(`%s,%q:[%q]`, answer, aep.MemberDigests, digest))
		}
		const data = `{"kind":"permission","prompt":"make"}`
		r.expectRefusal(respond(data), "invalid")
		r.Published(id, []byte(`{"aep":"0.1","id":"q","type":"attention.requested","time":"2026-01-01T00:00:00Z",`+
			`"source":"aep://host/a","agent":"a","session":"s","seq":0,"capture":"full","data":`+data+`}`))
		if d := r.expect(respond(`{"kind":"permission","prompt":"ls"}`), "control.rejected"); d.Reason != approval.ReasonQuestionDiffers {
			t.Errorf("%s, %s: %+v", tool.Name, hook, d)
		}
		if d := r.expect(r.answer(id, answer), "control.rejected"); d.Reason != approval.ReasonDigestMissing {
			t.Errorf("%s, %s, without a digest: %+v", tool.Name, hook, d)
		}
		r.expect(respond(data), "control.accepted attention.answered attention.resolved")
	}
	const allow = `{"option":"allow"}`
	for _, tool := range []*Tool{claudeCode, codex, qwenCode} {
		f(tool, allow, "PermissionRequest", makeCall)
	}
	f(openCode, allow, "", `"kind":"permission.ask","permission":{"sessionID":"s","type":"bash","title":"make"}`)
	f(claudeCode, `{"text":"Red"}`, "PermissionRequest", `"tool_name":"AskUserQuestion","tool_input":{"questions":[{"question":"Colour?"}]}`)
	f(claudeCode, `{"values":{"n":1}}`, "Elicitation", `"requested_schema":{"properties":{"n":{"type":"number"}}}`)
	f(claudeCode, `{"option":"accept"}`, "Elicitation", `"requested_schema":{"type":"object"}`)
}

// R1734
func TestAnswerNamesItsSender(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fire("PermissionRequest", makeCall).Question
	r.expectBy(r.from("eve").answer(id, `{}`), "control.rejected=eve")
	result := r.expectBy(r.from("bob").answer(id, `{"text":"Use a branch"}`), "control.accepted=bob attention.answered=bob attention.resolved=bob")
	wantJSON(t, published(result.Events[1], "redacted"), `{"answer":{"option":"deny","text":"Use a branch"},"by":"bob","via":"control"}`)
	wantJSON(t, published(result.Events[1], "metadata"), `{"answer":{"option":"deny"},"by":"bob","via":"control"}`)

	id = r.fire("PermissionRequest", makeCall).Question
	result = r.expectBy(r.from("").answer(id, `{"option":"allow"}`), "control.accepted attention.answered attention.resolved")
	wantJSON(t, result.Events[1].Data["by"], `"ann"`)
}

// R1734
func TestLateOutcomesNameTheirOwnSender(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	r.expectBy(r.from("ann").order(pauseCommand), "control.accepted=ann")
	r.expectBy(r.await("a", "PreToolUse"), "tool.requested progress.status=ann")
	r.expectBy(r.from("bob").order(resumeCommand), "control.accepted=bob progress.status=bob")
	r.expectBy(r.from("cy").say("hello"), "control.accepted=cy")
	r.expectBy(r.await("b", "PreToolUse"), "tool.requested "+delivered+"=cy")

	r.say("hello")
	r.expectBy(r.from("dee").order(cancelCommand, `"data":{"reason":"wrong branch"}`), "control.accepted=dee "+dropped+"=cy")
	end := lastEvent(r.expectBy(r.await("c", "PreToolUse"), "run.cancelled=dee"))
	wantJSON(t, published(end, "redacted"), `{"by":"control","reason":"wrong branch"}`)
	wantJSON(t, published(end, "metadata"), `{"by":"control"}`)

	r.await("t", "UserPromptSubmit")
	r.expectBy(r.await("t", "UserPromptSubmit"), "run.cancelled run.started") // the user's interrupt
	r.from("eve").order(cancelCommand)
	r.expectBy(r.fire("Stop"), "run.finished progress.status=eve")

	r.await("t", "UserPromptSubmit")
	r.from("fay").order(pauseCommand)
	r.await("d", "PreToolUse")
	r.expectBy(r.check(r.Expire("d", r.now)), "progress.status=fay run.cancelled=fay")
}

// R1734, R1735
func TestSendersSurviveARestartAndARetry(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	r.from("ann").order(pauseCommand)
	r.from("bob").say("hello")
	r.expectBy(r.restart(), dropped+"=bob")
	r.expectBy(r.from("eve").order(pauseCommand), "control.accepted=ann")
	r.expectBy(r.await("a", "PreToolUse"), "tool.requested progress.status=ann")
	r.order(resumeCommand)

	r.from("cy").order(cancelCommand, `"data":{"reason":"wrong branch"}`)
	if snapshot := string(r.Snapshot()); strings.Contains(snapshot, "branch") || !strings.Contains(snapshot, `"cancel":"control.cancel"`) {
		t.Errorf("the snapshot has content, or 1.0.0 cannot read it: %s", snapshot)
	}
	r.restart()
	r.expectBy(r.from("eve").order(cancelCommand), "control.accepted=cy")
	r.expectBy(r.await("b", "PreToolUse"), "run.cancelled=cy")
}
