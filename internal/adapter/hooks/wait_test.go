package hooks

import (
	"fmt"
	"testing"
	"time"
)

// fireFrom is like fire for a command hook.
func (r *rig) fireFrom(origin Origin, hook string, members string) Result {
	r.t.Helper()
	result, err := r.HookFrom(origin, fmt.Appendf(nil, `{"session_id":"s","hook_event_name":%q,%s}`, hook, members), r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	return r.check(result)
}

// R1421, HOOK-5
func TestQuestionIsAskedAgainWhenItsHookLetsGo(t *testing.T) {
	for _, tool := range []*Tool{claudeCode, codex, qwenCode} {
		r := newRig(t, tool)
		first := lastEvent(r.fire("PermissionRequest", makeCall))
		result := r.check(r.Timeout(first.ID, r.now))
		timeout, second := r.expect(result, "attention.requested attention.timeout"), result.Events[0]
		wantJSON(t, []any{timeout.Subject, second.Cause, second.Run}, string(encode([]any{first.ID, first.ID, first.Run})))
		want := published(first, "redacted")
		want["respond_via"] = []any{"oob"}
		delete(want, "expires_at")
		wantJSON(t, published(second, "redacted"), string(encode(want)))

		r.expectInvalid(second.ID, `{"option":"allow"}`)
		r.expect(r.Timeout(second.ID, r.now), "")
		r.expect(r.fire("Notification", `"notification_type":"permission_prompt"`), map[*Tool]string{codex: "x.codex.session.notification"}[tool])
		r.expect(r.fire("PostToolUse", lsCall), "tool.completed")
		r.expect(r.restart(), "")
		r.expect(r.fire("PostToolUse", makeCall), "attention.resolved tool.completed")
	}
}

// R1461
func TestNextCallClosesADialog(t *testing.T) {
	r := newRig(t, codex)
	id := r.fire("PermissionRequest", makeCall).Question
	r.now = r.now.Add(time.Minute)
	r.expect(r.fire("PreToolUse", lsCall), "tool.requested")
	r.check(r.Timeout(id, r.now))
	r.expect(r.fire("PreToolUse", lsCall, `"agent_id":"child"`), "tool.requested")
	r.expect(r.fire("PreToolUse", lsCall), "attention.resolved tool.requested")

	r.SetWaits(Waits{})
	r.fire("PermissionRequest", makeCall)
	r.expect(r.fire("PreToolUse", lsCall), "tool.requested") // a parallel call
	r.expect(r.fire("PreToolUse", makeCall), "attention.resolved tool.requested")
	r.fire("PermissionRequest", makeCall)
	r.now = r.now.Add(parallelCalls + 1)
	r.expect(r.fire("PreToolUse", lsCall), "attention.resolved tool.requested")
}

func TestWaitDependsOnTheDialog(t *testing.T) {
	f := func(tool *Tool, origin Origin, hook, members string, want Dialog) {
		t.Helper()
		r, waits := newRig(t, tool), Waits{time.Second, time.Hour, time.Minute}
		r.SetWaits(waits)
		r.fireFrom(origin, "SessionStart", `"source":"startup"`)
		result := r.fire(hook, members) // an HTTP hook has the origin of its session
		wantJSON(t, []any{result.Dialog, lastEvent(result).Data["expires_at"]}, string(encode([]any{want, r.now.Add(waits[want]).UTC()})))
	}
	f(claudeCode, Origin{}, "PermissionRequest", makeCall, DialogDuring)
	f(claudeCode, Origin{}, "PermissionRequest", makeCall+`,"agent_id":"child"`, DialogAfter)
	f(claudeCode, Origin{}, "Elicitation", `"requested_schema":{"type":"object"}`, DialogAfter)
	f(claudeCode, Origin{Embedded: true}, "PermissionRequest", makeCall, DialogAfter)
	f(claudeCode, Origin{Headless: true}, "PermissionRequest", makeCall, DialogNever)
	f(codex, Origin{}, "PermissionRequest", makeCall, DialogAfter)
	f(qwenCode, Origin{}, "PermissionRequest", makeCall, DialogAfter)
}

func TestHeadlessRunIsNotLeftWaiting(t *testing.T) {
	r, headless := newRig(t, codex), Origin{Headless: true}
	id := r.fireFrom(headless, "PermissionRequest", makeCall).Question
	r.expect(r.check(r.Timeout(id, r.now)), "attention.timeout")
	r.fireFrom(headless, "PermissionRequest", makeCall)
	r.expect(r.restart(), "attention.resolved")
	r.SetWaits(Waits{DialogAfter: time.Minute})
	r.expect(r.fireFrom(headless, "PermissionRequest", makeCall), "attention.requested attention.resolved")
}

func TestSnapshotOfTheFirstReleaseLoads(t *testing.T) {
	const at = `"2001-09-09T01:46:40Z"`
	r := newRig(t, claudeCode)
	r.units = map[string]string{"s": "open", "s/r": "open", "s?q": "open"}
	result, err := r.Restore([]byte(`{"s":{"id":"s","started":`+at+`,"seen":`+at+`,"runs":1,
		"run":{"id":"r","event":"e","started":`+at+`},"questions":[{"id":"q","run":"r","asked":`+at+`}]}}`), r.now)
	if err != nil {
		t.Fatal(err)
	}
	r.expect(r.check(result), "attention.resolved")
	wantJSON(t, r.expect(r.fire("Stop"), "run.finished").Run, `"r"`)
}

// R2851
func TestQuestionSaysWhatAwayWouldAllow(t *testing.T) {
	r := newRig(t, claudeCode)
	r.SetAwayWaits(Waits{DialogAfter: 9 * time.Minute, DialogDuring: time.Minute})
	wantJSON(t, lastEvent(r.fire("PermissionRequest", lsCall)).Data["away_ms"], `null`)
	first := lastEvent(r.fire("PermissionRequest", makeCall, byChild))
	wantJSON(t, published(first, "metadata")["away_ms"], `540000`)
	wantJSON(t, r.check(r.Timeout(first.ID, r.now)).Events[0].Data["away_ms"], `null`)
}

// R2853
func TestCancelAtADialogHasAnOutcomeAtOnce(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	r.check(r.Timeout(r.fire("PermissionRequest", makeCall).Question, r.now))
	d := r.expect(r.order(cancelCommand), "control.accepted progress.status")
	wantJSON(t, []any{d.Cause, d.Subject, published(d, "metadata")}, `["control.cancel","stopped",{"phase":"stopped","dialog":true}]`)
	r.expect(r.expectReplies(r.await("t", "PostToolUse", makeCall), "t", wantStop), "attention.resolved tool.completed run.cancelled")
}
