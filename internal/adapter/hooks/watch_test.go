package hooks

import (
	"fmt"
	"testing"
	"time"
)

var window = Origin{Process: Process{PID: 7, Start: "a"}, StatusFile: "7.json"}

// look shows the mapper a status, which changed at the given time.
func (r *rig) look(status string, changed time.Time) Result {
	return r.lookAt(fmt.Sprintf(`{"sessionId":"s","status":%q,"statusUpdatedAt":%d}`, status, changed.UnixMilli()))
}

func (r *rig) lookAt(text string) Result {
	return r.check(r.WatchStatus(func(string) []byte { return []byte(text) }, r.now))
}

// R1460
func TestAnswerInTheWindowClosesTheQuestion(t *testing.T) {
	r := newRig(t, claudeCode)
	ask := func(members string) (string, time.Time) {
		return r.fireFrom(window, "PermissionRequest", members).Question, r.now
	}

	id, asked := ask(makeCall)
	r.expect(r.look("busy", asked.Add(-time.Second)), "") // the status lags
	r.expect(r.look("waiting", asked), "")
	r.now = r.now.Add(time.Hour)
	for _, unusable := range []string{``, `{"sta`, `{}`, `{"status":"new"}`, `{"sessionId":"other","status":"busy"}`} {
		r.expect(r.lookAt(unusable), "")
	}
	result := r.lookAt(`{"status":"busy"}`)
	r.expect(result, "attention.resolved")
	wantJSON(t, result.Replies, `[{"Question":"`+id+`","Body":null}]`)
	r.expectInvalid(id, `{"option":"deny"}`)

	_, asked = ask(makeCall) // answered between two looks
	r.expect(r.look("busy", asked.Add(time.Millisecond)), "attention.resolved")

	_, asked = ask(makeCall) // answered before the hook arrived, or not yet shown
	r.now = r.now.Add(statusLag + 1)
	r.expect(r.look("busy", asked.Add(-time.Second)), "attention.resolved")
	r.expect(r.fire("Notification", `"notification_type":"permission_prompt"`), "attention.requested")
}

func TestSubagentsDialogIsWatchedAfterItsHook(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fireFrom(window, "PermissionRequest", makeCall+`,"agent_id":"child"`).Question
	r.now = r.now.Add(time.Minute)
	r.expect(r.look("waiting", r.now), "")
	r.expect(r.look("busy", r.now), "")
	r.check(r.Timeout(id, r.now))
	r.expect(r.look("busy", r.now), "")
	r.expect(r.look("waiting", r.now), "")
	r.expect(r.fire("PreToolUse", lsCall, `"agent_id":"child"`), "tool.requested")
	r.expect(r.look("busy", r.now), "attention.resolved")
}

// R1462
func TestEscEndsTheRun(t *testing.T) {
	const idle, ended = `"notification_type":"idle_prompt"`, "attention.resolved run.cancelled"
	f := func(tool *Tool, types string, esc func(r *rig) Result) {
		t.Helper()
		r := newRig(t, tool)
		r.fireFrom(window, "UserPromptSubmit", `"prompt_id":"p2"`)
		r.fire("PermissionRequest", makeCall)
		r.now = r.now.Add(time.Minute)
		r.expect(esc(r), types)
	}
	f(claudeCode, ended, func(r *rig) Result { return r.fire("Interrupt", `"prompt_id":"p2"`) })
	f(claudeCode, "", func(r *rig) Result { return r.fire("Interrupt", `"prompt_id":"p1"`) })
	f(claudeCode, "", func(r *rig) Result { return r.fire("Interrupt", `"agent_id":"child"`) })
	f(claudeCode, ended+" progress.status", func(r *rig) Result { return r.fire("Notification", idle) })
	f(qwenCode, ended+" progress.status", func(r *rig) Result { return r.fire("Notification", idle) })
	f(claudeCode, ended, func(r *rig) Result { return r.look("idle", r.now.Add(-statusLag-time.Second)) })
	// Stop may be on its way, or the status may be older than the run.
	f(claudeCode, "attention.resolved", func(r *rig) Result { return r.look("idle", r.now) })
	f(claudeCode, "attention.resolved", func(r *rig) Result { return r.look("idle", r.now.Add(-time.Hour)) })
}

// R1463
func TestDeathOfTheProcessEndsItsSession(t *testing.T) {
	r := newRig(t, claudeCode)
	kill := func(dead Process) Result {
		return r.check(r.EndKilled(func(p Process) bool { return p == dead }, r.now))
	}
	r.fireFrom(window, "SessionStart", `"source":"startup"`)
	r.fire("PermissionRequest", makeCall)
	r.restart()
	r.expect(kill(Process{PID: 7, Start: "b"}), "")
	wantJSON(t, r.expect(kill(window.Process), "attention.resolved run.cancelled session.ended").Data["reason"], `"killed"`)
	r.expect(r.fireFrom(window, "SessionEnd", `"reason":"other"`), "")

	second, third := Origin{Process: Process{PID: 8}}, Origin{Process: Process{PID: 9}}
	r.expect(r.fireFrom(second, "SessionStart", `"source":"resume"`), "session.started")
	r.fireFrom(third, "SessionStart", `"source":"resume"`)
	r.expect(kill(window.Process), "")
	r.expect(kill(second.Process), "session.ended")
	r.expect(kill(third.Process), "session.ended")
}

func TestIdleOpenCodeExitsNormally(t *testing.T) {
	r := newRig(t, openCode)
	r.sessions["s"], r.units["s"] = &session{ID: "s", Started: r.now, Origin: window}, "open"
	result := r.check(r.EndKilled(func(Process) bool { return true }, r.now))
	wantJSON(t, r.expect(result, "session.ended").Data["reason"], `"normal"`)
}

func FuzzWatchStatus(f *testing.F) {
	f.Add(`{"sessionId":"s","status":"idle","statusUpdatedAt":1000000000001}`)
	f.Fuzz(func(t *testing.T, text string) {
		r := newRig(t, claudeCode)
		r.fireFrom(window, "PermissionRequest", makeCall)
		r.now = r.now.Add(time.Minute)
		r.lookAt(text)
	})
}
