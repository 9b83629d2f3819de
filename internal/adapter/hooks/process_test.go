package hooks

import (
	"testing"
	"time"
)

var script = Origin{Process: Process{PID: 8, Start: "b"}, Headless: true}

const resumed = `"source":"resume"`

// R2000, HOOK-8
func TestSecondProcessHasASessionOfItsOwn(t *testing.T) {
	for _, tool := range []*Tool{claudeCode, codex, qwenCode} {
		r := newRig(t, tool)
		r.awaitFrom(window, "UserPromptSubmit")
		question := r.awaitFrom(window, "PermissionRequest", makeCall).Question
		r.expect(r.awaitFrom(script, "SessionEnd"), "")

		for _, id := range []string{"s.2", "s.3"} {
			started := r.expect(r.awaitFrom(script, "SessionStart", resumed), "session.started")
			wantJSON(t, started.Session, `"`+id+`"`)
			r.expect(r.awaitFrom(script, "UserPromptSubmit"), "run.started")
			r.expect(r.awaitFrom(script, "Stop"), "run.finished")
			wantJSON(t, r.expect(r.awaitFrom(script, "SessionEnd"), "session.ended").Session, `"`+id+`"`)
		}
		if len(r.sessions) != 2 {
			t.Errorf("two processes at a time left %d entries", len(r.sessions))
		}
		r.expect(r.answer(question, `{"option":"allow"}`), "control.accepted attention.answered attention.resolved")
		r.expect(r.awaitFrom(window, "SessionEnd"), "run.cancelled session.ended")
		wantJSON(t, r.expect(r.awaitFrom(window, "SessionStart", resumed), "session.started").Session, `"s.4"`)
	}
}

// R2000
func TestSecondProcessOutlivesTheFirstAndARestart(t *testing.T) {
	r := newRig(t, claudeCode)
	second := Origin{Process: script.Process, StatusFile: "8.json"}
	r.awaitFrom(window, "SessionStart")
	started := r.expect(r.awaitFrom(second, "UserPromptSubmit"), "session.started run.started")
	r.restart()
	r.expect(r.check(r.EndKilled(func(p Process) bool { return p == window.Process }, r.now)), "session.ended")
	r.now = r.now.Add(time.Minute)
	end := r.expect(r.look("idle", r.now.Add(-2*statusLag)), "run.cancelled")
	wantJSON(t, []string{end.Session, end.Run}, `["s.2","`+started.Run+`"]`)
}

// R2000
func TestCommandsReachOnlyTheirProcess(t *testing.T) {
	r := newRig(t, claudeCode)
	r.options.AllowSay = true
	first := Origin{Process: window.Process, Ticket: "first"}
	second := Origin{Process: script.Process, Ticket: "second"}
	r.awaitFrom(first, "UserPromptSubmit")
	r.awaitFrom(second, "UserPromptSubmit")
	r.order(cancelCommand, `"session":"s.2"`)
	wantJSON(t, r.Steered(), `["s"]`)
	r.expectReplies(r.awaitFrom(first, "PreToolUse"))
	r.say("for the first")
	r.expectReplies(r.awaitFrom(second, "PreToolUse"), "second", wantStopCall)
	r.expectReplies(r.awaitFrom(second, "UserPromptSubmit"))
	r.expect(r.awaitFrom(first, "PreToolUse"), "tool.requested "+delivered)
}

// R2001
func TestHooksWithoutAProcessShareASession(t *testing.T) {
	r := newRig(t, claudeCode)
	r.awaitFrom(window, "SessionStart") // the only command hook of early installations
	r.fire("PermissionRequest", makeCall)
	r.expect(r.awaitFrom(script, "SessionStart", resumed), "attention.resolved run.cancelled progress.status")
	wantJSON(t, r.expect(r.fire("SessionEnd"), "session.ended").Session, `"s"`)
}

// R2002
func TestUsageGoesToTheProcessWithTheLatestRun(t *testing.T) {
	r := newRig(t, claudeCode)
	f := func(want string) {
		t.Helper()
		r.now = r.now.Add(time.Second)
		result := r.AddUsage([]Usage{{ID: r.now.String(), Session: "s", Time: r.now}}, r.now)
		wantJSON(t, lastEvent(result).Session, want)
	}
	r.awaitFrom(window, "UserPromptSubmit")
	f(`"s"`)
	r.awaitFrom(script, "UserPromptSubmit")
	f(`"s.2"`)
	r.awaitFrom(script, "SessionEnd")
	f(`"s"`)
}
