package hooks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// daemonRig is a rig whose session "s" runs the turn "t" in Codex's daemon.
type daemonRig struct {
	*rig
	connected bool
}

func newDaemonRig(t *testing.T) *daemonRig {
	r := &daemonRig{newRig(t, codex), true}
	r.options.InDaemon = func(socket, session string) bool { return r.connected && socket == "socket" && session == "s" }
	r.hook("UserPromptSubmit")
	return r
}

func (r *daemonRig) hook(name string, members ...string) Result {
	r.t.Helper()
	return r.awaitFrom(Origin{Daemon: "socket"}, name, append([]string{`"turn_id":"t","cwd":"/shop"`}, members...)...)
}

// call fires the hooks that precede a request for a command.
func (r *daemonRig) call(id, command string) (permission Result) {
	r.t.Helper()
	input := fmt.Sprintf(`"tool_name":"Bash","tool_input":{"command":%q}`, command)
	r.hook("PreToolUse", input, fmt.Sprintf(`"tool_use_id":%q`, id))
	return r.hook("PermissionRequest", input)
}

func requestParams(item string, members ...string) []byte {
	head := fmt.Sprintf(`{"threadId":"s","turnId":"t","itemId":%q,"cwd":"/shop","approvalId":null`, item)
	return []byte(strings.Join(append([]string{head}, members...), ",") + "}")
}

func (r *daemonRig) request(method, item string, members ...string) Result {
	r.t.Helper()
	result, err := r.HookFrom(Origin{Request: method}, requestParams(item, members...), r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	return r.check(result)
}

const pushCommand = `"command":"/bin/bash -lc 'git push'"`

// R2071
func TestQuestionShowsTheDaemonsRequest(t *testing.T) {
	r := newDaemonRig(t)
	r.expect(r.call("a", "git log"), "")
	r.expect(r.call("b", "git log"), "")
	first := r.request(commandApproval, "a", pushCommand, `"reason":"Publish"`)
	second := r.request(commandApproval, "b", pushCommand, `"cwd":"/etc"`)
	wantJSON(t, r.expect(first, "attention.requested").Data["prompt"], `"Permission requested: Bash — git push (Publish)"`)
	wantJSON(t, r.expect(second, "attention.requested").Data["prompt"], `"Permission requested: Bash — git push in /etc"`)
	if first.Dialog != DialogDuring {
		t.Errorf("the dialog is %v", first.Dialog)
	}
	allowed := r.answer(first.Question, `{"option":"allow"}`)
	if d := decode[Decision](t, allowed.Replies[0].Body); !d.Accept || allowed.Replies[0].Question != first.Question {
		t.Errorf("replies = %v", allowed.Replies)
	}
	// The end of one call says nothing about an identical call.
	r.expect(r.hook("PostToolUse", `"tool_name":"Bash","tool_use_id":"a"`), "tool.completed")
	r.now = r.now.Add(time.Minute)
	r.expect(r.ShowMissedRequests(r.now), "")
	if d := decode[Decision](t, r.answer(second.Question, `{"text":"Use a branch"}`).Replies[0].Body); d.Accept || !strings.HasSuffix(d.Note, "Use a branch") {
		t.Errorf("the decision is %+v", d)
	}
}

// R2072
func TestRequestThatGrantsMoreIsLeftToTheWindow(t *testing.T) {
	for _, more := range []string{
		`"approvalId":"x"`, `"networkApprovalContext":{"host":"example.com"}`, `"additionalPermissions":{}`,
		`"grantRoot":"/"`, `"kind":"writeStdin"`, `"command":null`,
	} {
		r := newDaemonRig(t)
		asked := r.request(commandApproval, "a", pushCommand, more)
		wantJSON(t, r.expect(asked, "attention.requested").Data["respond_via"], `["oob"]`)
		r.expect(r.check(r.DaemonResolved(requestParams("a", more), r.now)), "attention.resolved")
	}
	r := newDaemonRig(t)
	r.expect(r.request("item/tool/call", "a"), "")
	r.expect(r.request(commandApproval, "a", pushCommand, `"threadId":"unknown"`), "")
}

// Covers R2072.
func TestRetryIsAnsweredOnlyForTheOpenCallsCommand(t *testing.T) {
	const script = `make && echo "<é>"`
	f := func(item, command string, want bool, more ...string) {
		t.Helper()
		r := newDaemonRig(t)
		r.call("ended", script)
		r.hook("PostToolUse", `"tool_name":"Bash","tool_use_id":"ended"`)
		r.call("other", "ls")
		r.call("a", script)
		asked := r.request(commandApproval, item, append(more, `"approvalId":"x"`, fmt.Sprintf(`"command":%q`, command))...)
		r.expect(asked, "attention.requested")
		replies := r.answer(asked.Events[0].ID, `{"option":"allow"}`).Replies
		if got := len(replies) == 1 && decode[Decision](t, replies[0].Body).Accept; got != want {
			t.Errorf("%s, %s, %s: allowed is %t", item, command, more, got)
		}
	}
	const line = "/bin/bash -lc '" + script + "'"
	f("a", line, true)
	f("a", "/usr/bin/make", false)
	f("a", "/tmp/bash -lc '"+script+"'", false)
	f("other", line, false)
	f("ended", line, false)
	f("a", line, false, `"kind":"writeStdin"`)
	f("a", line, false, `"additionalPermissions":{}`)
	f("a", line, false, `"networkApprovalContext":{"host":"example.com"}`)
}

// R2072, R2560
func TestHookThatGrantsMoreIsLeftToTheWindow(t *testing.T) {
	for members, extra := range map[string]Extra{
		`"tool_name":"Bash","tool_input":{"command":"make"}`:                                                 ExtraAsked,
		`"tool_name":"Bash","tool_input":{"command":"make","description":"network-access http://host.test"}`: ExtraNone,
		`"tool_name":"write_stdin","tool_input":{"session_id":1,"chars":"y\n"}`:                              ExtraNone,
		`"tool_name":"request_permissions","tool_input":{"permissions":{"network":{"enabled":true}}}`:        ExtraNone,
	} {
		r := newDaemonRig(t)
		r.connected = false
		asked := r.awaitFrom(Origin{Extra: extra}, "PermissionRequest", members)
		wantJSON(t, r.expect(asked, "attention.requested").Data["respond_via"], `["oob"]`)
		r.expect(r.answer(asked.Events[0].ID, `{"option":"allow"}`), "control.rejected")
		if len(r.Daemons()) != 1 {
			t.Error("the hook has changed the session's origin")
		}
	}
	// The daemon's request will show it.
	r := newDaemonRig(t)
	r.expect(r.hook("PermissionRequest", `"tool_name":"write_stdin"`), "")
}

// R2562
func TestQuestionSaysThatExtraPermissionsAreUnknown(t *testing.T) {
	r := newRig(t, codex)
	asked := r.awaitFrom(Origin{Extra: ExtraUnknown}, "PermissionRequest", `"tool_name":"Bash","tool_input":{"command":"make"}`)
	wantJSON(t, lastEvent(asked).Data["prompt"], `"Permission requested: Bash, perhaps with extra permissions — make"`)
	wantJSON(t, lastEvent(asked).Data["respond_via"], `["control"]`)
}

// R2071, R2072
func TestPatchComesFromItsOwnHook(t *testing.T) {
	r := newDaemonRig(t)
	patch := func(name string) string {
		return `"tool_name":"apply_patch","tool_input":{"command":"*** Begin Patch\n*** Add File: ` + name + `\n+x\n*** End Patch"}`
	}
	r.hook("PreToolUse", patch("first"), `"tool_use_id":"a"`)
	r.hook("PreToolUse", patch("second"), `"tool_use_id":"b"`)
	r.expect(r.hook("PermissionRequest", patch("first")), "")
	wantJSON(t, lastEvent(r.request(patchApproval, "a")).Data["prompt"], `"Permission requested: apply_patch — Add File: first"`)
	wantJSON(t, lastEvent(r.request(patchApproval, "unseen")).Data["respond_via"], `["oob"]`)
}

// R2563
func TestQuestionNamesAnotherFolder(t *testing.T) {
	const (
		blog   = `"cwd":"/blog"`
		remove = `"tool_name":"Bash","tool_input":{"command":"rm *"}`
		text   = `*** Begin Patch\n*** Add File: a\n+x\n*** End Patch`
		patch  = `"tool_name":"apply_patch","tool_input":{"command":"` + text + `"}`
		script = `"tool_name":"Bash","tool_input":{"command":"apply_patch <<'EOF'\n` + text + `\nEOF"}`
	)
	expect := func(asked Result, after string) {
		t.Helper()
		if got := aep.ReadPrompt(lastEvent(asked).Data).After; got != after {
			t.Errorf("the prompt ends with %q, want %q", got, after)
		}
	}
	r := newDaemonRig(t)
	r.hook("PermissionRequest", remove, blog)
	expect(r.request(commandApproval, "a", pushCommand, blog), " in /blog")
	r.hook("PreToolUse", script, blog, `"tool_use_id":"b"`)
	r.hook("PreToolUse", patch, blog, `"tool_use_id":"c"`)
	expect(r.request(patchApproval, "b"), " in /blog")

	r.connected = false
	expect(r.hook("PermissionRequest", patch), " in /blog")
	expect(r.hook("PermissionRequest", remove, blog), " in /blog")
	expect(r.hook("PermissionRequest", remove), "")
}

// R2073
func TestDenialThatCameTooLateIsCorrected(t *testing.T) {
	r := newDaemonRig(t)
	asked := r.request(commandApproval, "a", pushCommand)
	r.answer(asked.Question, `{"option":"deny"}`)
	ran := r.hook("PostToolUse", `"tool_name":"Bash","tool_use_id":"a"`)
	r.expect(ran, "attention.answered tool.completed")
	wantJSON(t, ran.Events[0].Data, `{"answer":{"option":"allow"},"via":"oob"}`)
	wantJSON(t, ran.Events[0].Subject, `"`+asked.Question+`"`)
}

// R2070, R2076
func TestSessionFallsBackToHooks(t *testing.T) {
	r := newDaemonRig(t)
	wantJSON(t, r.Channels(), `[{"session":"s","daemon":true}]`)
	r.expect(r.hook("PermissionRequest", `"tool_name":"mcp__db__drop"`), "attention.requested")

	r.expect(r.call("a", "git push"), "")
	r.now = r.now.Add(2 * requestLag)
	wantJSON(t, r.expect(r.check(r.ShowMissedRequests(r.now)), "attention.requested").Data["respond_via"], `["oob"]`)
	if r.Channels()[0].Daemon || r.call("b", "git tag").Question == "" {
		t.Error("after a request was missed, the next hook is not held")
	}
	// The late request replaces the question, and restores the trust.
	r.expect(r.request(commandApproval, "a", pushCommand), "attention.requested attention.resolved")
	r.expect(r.call("c", "git fetch"), "")

	r.connected = false
	if r.Channels()[0].Reason == "" || r.call("d", "git pull").Question == "" {
		t.Error("without a connection, the hook is not held")
	}
	r.expectRefusal(r.order(cancelCommand), "unsupported")
}

// R2074
func TestCancelThroughTheDaemon(t *testing.T) {
	r := newDaemonRig(t)
	r.hook("SubagentStart", byChild)
	r.request(commandApproval, "a", pushCommand)
	cancel := r.order(cancelCommand)
	r.expect(cancel, "control.accepted attention.resolved")
	if cancel.Replies[0].Body != nil {
		t.Errorf("the request is answered with %s", cancel.Replies[0].Body)
	}
	i := cancel.Steering.Interrupts[0]
	wantJSON(t, r.expect(r.check(r.Interrupted(i, nil, false, r.now)), "error.raised").Data["code"], `"cancel_failed"`)

	i = r.order(cancelCommand).Steering.Interrupts[0]
	end := r.expect(r.check(r.Interrupted(i, []string{"s", "child"}, true, r.now)), "delegation.subagent.stopped run.cancelled")
	wantJSON(t, end.Data["by"], `"control"`)
	r.expect(r.hook("Interrupt"), "")
}

// R2075
func TestDaemonReportsFailuresAndTitles(t *testing.T) {
	for info, want := range map[string]string{
		`"usageLimitExceeded"`:    `{"reason":"rate_limit","error":{"type":"api_error","message":"m"}}`,
		`"contextWindowExceeded"`: `{"reason":"context_window_exceeded","error":{"type":"api_error","message":"m"}}`,
		`null`:                    `{"reason":"unknown","error":{"type":"api_error","message":"m"}}`,
		`{"responseTooManyFailedAttempts":{"httpStatusCode":503}}`: `{"reason":"server_error","error":{"type":"api_error_503","message":"m"}}`,
	} {
		r := newDaemonRig(t)
		r.expect(r.DaemonEnded("s", []byte(`{"id":"older","status":"failed"}`), r.now), "")
		failed := r.check(r.DaemonEnded("s", []byte(`{"id":"t","status":"failed","error":{"message":"m","codexErrorInfo":`+info+`}}`), r.now))
		wantJSON(t, r.expect(failed, "run.failed").Data, want)
	}
	r := newDaemonRig(t)
	titled := r.expect(r.check(r.Titled("s", "Checkout", r.now)), aep.TypeTitled)
	wantJSON(t, published(titled, "redacted"), `{"title":"Checkout"}`)
	r.expect(r.Titled("s", "Checkout", r.now), "")
	r.expect(r.Titled("ephemeral", "Checkout", r.now), "")
}

// R2897
func TestIdleEndsARunWhoseHookIsLost(t *testing.T) {
	turn := func(id, status string) []byte {
		return fmt.Appendf(nil, `{"id":%q,"status":%q,"error":null,"completedAt":1798416956,"durationMs":482}`, id, status)
	}
	r := newDaemonRig(t)
	r.expect(r.DaemonEnded("s", turn("older", "completed"), r.now), "")
	finished := r.expect(r.check(r.DaemonEnded("s", turn("t", "completed"), r.now)), "run.finished")
	wantJSON(t, finished.Data, `{"duration_ms":482}`)
	r.expect(r.DaemonEnded("s", turn("t", "completed"), r.now), "")
	r.expect(r.hook("Stop"), "")

	r = newDaemonRig(t)
	r.hook("SubagentStart", `"agent_id":"child"`)
	r.expect(r.DaemonEnded("child", turn("t", "completed"), r.now), "")
	r.expect(r.check(r.DaemonEnded("s", turn("t", "interrupted"), r.now)), "run.cancelled")
}

func TestWithoutShell(t *testing.T) {
	for line, want := range map[string]string{
		`/bin/bash -lc ls`:                    `ls`,
		`/usr/bin/zsh -c 'echo "$A"'`:         `echo "$A"`,
		`/bin/sh -lc "echo \"it's\" "'$A \n'`: `echo "it's" $A \n`,
		`/bin/bash -lc ls more`:               "",
		`/bin/bash -lc 'open`:                 "",
		`./bin/bash -lc ls`:                   "",
		`/tmp/bin/bash -lc ls`:                "",
	} {
		if want == "" {
			want = line
		}
		if got := withoutShell(line); got != want {
			t.Errorf("withoutShell(%s) = %s, want %s", line, got, want)
		}
	}
}

func FuzzUnquoteWord(f *testing.F) {
	f.Add(`echo "it's" \ $A`)
	f.Fuzz(func(t *testing.T, script string) {
		unquoteWord(script)
		single := "'" + strings.ReplaceAll(script, "'", `'\''`) + "'"
		double := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(script) + `"`
		for _, quoted := range []string{single, double} {
			if got, _ := unquoteWord(quoted); got != script {
				t.Errorf("unquoteWord(%q) = %q", quoted, got)
			}
		}
	})
}

// R2073
func TestLateDenialOfAPatchInTheShellIsCorrected(t *testing.T) {
	r := newDaemonRig(t)
	patch := func(name string) string { return `*** Begin Patch\n*** Add File: ` + name + `\n+x\n*** End Patch` }
	r.hook("PreToolUse", `"tool_name":"Bash","tool_use_id":"shell","tool_input":{"command":"apply_patch <<'EOF'\n`+patch("denied")+`\nEOF"}`)
	for _, name := range []string{"other", "denied"} {
		r.hook("PreToolUse", `"tool_name":"apply_patch","tool_use_id":"`+name+`","tool_input":{"command":"`+patch(name)+`"}`)
	}
	r.answer(r.request(patchApproval, "shell").Question, `{"option":"deny"}`)
	r.expect(r.hook("PostToolUse", `"tool_name":"apply_patch","tool_use_id":"other"`), "tool.completed")
	r.expect(r.hook("PostToolUse", `"tool_name":"apply_patch","tool_use_id":"denied"`), "attention.answered tool.completed")
}
