package hooks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// newSteeredRig returns a rig whose session has new hooks and an open run.
func newSteeredRig(t *testing.T, tool *Tool) *rig {
	r := newRig(t, tool)
	r.options.AllowSay = true
	r.await("prompt", "UserPromptSubmit")
	return r
}

// await fires a hook whose caller waits for the reply.
func (r *rig) await(ticket, hook string, members ...string) Result {
	r.t.Helper()
	return r.awaitFrom(Origin{Ticket: ticket, MayWait: time.Hour}, hook, members...)
}

func (r *rig) awaitFrom(origin Origin, hook string, members ...string) Result {
	r.t.Helper()
	head := fmt.Sprintf(`{"session_id":"s","hook_event_name":%q`, hook)
	result, err := r.HookFrom(origin, []byte(strings.Join(append([]string{head}, members...), ",")+"}"), r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	return r.check(result)
}

func (r *rig) waitToWake(ticket string) Result {
	return r.awaitFrom(Origin{Ticket: ticket, MayWait: time.Hour, Rewakes: true}, "Stop")
}

// order sends a command whose ID is its type.
func (r *rig) order(command string, members ...string) Result {
	r.t.Helper()
	head := fmt.Sprintf(`{"id":%q,"type":%[1]q,"session":"s"`, command)
	return r.check(r.Command([]byte(strings.Join(append([]string{head}, members...), ",")+"}"), r.sender, r.now))
}

func (r *rig) say(text string) Result {
	return r.order(aep.TypeInstruct, `"data":`+string(encode(object{"text": text})))
}

func (r *rig) expectRefusal(result Result, reason string) {
	r.t.Helper()
	wantJSON(r.t, r.expect(result, "control.rejected").Data["reason"], `"`+reason+`"`)
}

// expectReplies checks a result's replies, given as pairs of ticket and body.
func (r *rig) expectReplies(result Result, want ...string) Result {
	r.t.Helper()
	var got []string
	for _, reply := range result.Steering.Replies {
		got = append(got, reply.Question, string(reply.Body))
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		r.t.Fatalf("replies = %q, want %q", got, want)
	}
	return result
}

const (
	wantStop     = `{"continue":false,"stopReason":"Cancelled through Sluice."}`
	wantStopCall = `{"continue":false,"hookSpecificOutput":{"hookEventName":"PreToolUse","permissionDecision":"deny",` +
		`"permissionDecisionReason":"Cancelled through Sluice."},"stopReason":"Cancelled through Sluice."}`
	byChild   = `"agent_id":"child"`
	delivered = aep.TypeInstructionDelivered
	dropped   = aep.TypeInstructionDropped
)

// R1440
func TestToolsDeclareWhatTheyObey(t *testing.T) {
	wantJSON(t, claudeCode.Accepts(Options{AllowSay: false}), `["control.attention.respond","control.cancel","control.pause","control.resume"]`)
	wantJSON(t, codex.Accepts(Options{AllowSay: true}), `["control.attention.respond","control.pause","control.resume","x.sluice.control.instruct","x.codex.control.instruct"]`)
	wantJSON(t, vsCode.Accepts(Options{AllowSay: true}), `null`)
	r := newSteeredRig(t, codex)
	r.expectRefusal(r.order(cancelCommand), "unsupported")
	r.expectRefusal(r.order(pauseCommand, `"session":"other"`), "invalid")
	r.options.AllowSay = false
	r.expectRefusal(r.say("hello"), "unsupported")
	r.expectReplies(r.await("t", "PreToolUse"))
}

// R1443
func TestSTEER1CancelStopsEveryCallUntilTheNextPrompt(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	r.expectRefusal(r.order(cancelCommand, `"run":"other"`), "invalid")
	r.expect(r.order(cancelCommand), "control.accepted")
	r.expect(r.fire("PostToolUse"), "tool.completed") // it had its reply before the command came
	r.expect(r.expectReplies(r.await("t", "PostToolUseFailure")), "tool.failed")
	end := r.expect(r.expectReplies(r.await("a", "PreToolUse"), "a", wantStopCall), "run.cancelled")
	if end.Cause != cancelCommand || end.Data["by"] != "control" {
		t.Errorf("end = %+v", end)
	}
	r.expect(r.expectReplies(r.await("b", "PreToolUse"), "b", wantStopCall), "")
	r.expectRefusal(r.order(cancelCommand), "refused")
	r.expect(r.expectReplies(r.await("t", "UserPromptSubmit")), "run.started")
	wantJSON(t, r.Steered(), `null`)
	r.order(cancelCommand)
	r.expect(r.expectReplies(r.await("c", "PostToolUse"), "c", wantStop), "tool.completed run.cancelled")
}

// R1443
func TestCancelInterruptsAQuestion(t *testing.T) {
	for _, cancelFirst := range []bool{false, true} {
		r := newSteeredRig(t, claudeCode)
		var result Result
		if cancelFirst {
			r.order(cancelCommand)
			result = r.fire("PermissionRequest", makeCall)
			r.expect(result, "attention.requested attention.resolved run.cancelled")
		} else {
			r.fire("PermissionRequest", makeCall)
			result = r.order(cancelCommand)
			r.expect(result, "control.accepted attention.resolved run.cancelled")
		}
		if body := string(result.Replies[0].Body); !strings.Contains(body, `"behavior":"deny","interrupt":true`) {
			t.Errorf("reply = %s", body)
		}
	}
}

// R1443
func TestSTEER1CancelStopsBackgroundSubagents(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	r.fire("SubagentStart", byChild)
	r.fire("Stop")
	r.expect(r.order(cancelCommand), "control.accepted")
	end := r.expect(r.expectReplies(r.await("a", "PreToolUse", byChild), "a", wantStopCall), "delegation.subagent.stopped run.cancelled progress.status")
	wantJSON(t, end.Cause, `"control.cancel"`)
	r.expect(r.expectReplies(r.await("b", "UserPromptSubmit", `"prompt":"<task-notification>"`), "b", wantStop), "")

	r.await("t", "UserPromptSubmit")
	r.fire("SubagentStart", byChild)
	r.order(cancelCommand)
	r.await("t", "PreToolUse")
	r.await("t", "UserPromptSubmit")
	r.expectReplies(r.await("t", "PreToolUse"))
	r.expectReplies(r.await("c", "PreToolUse", byChild), "c", wantStopCall)
}

func TestTheLatestRunStandsForBackgroundSubagents(t *testing.T) {
	r := newRig(t, claudeCode)
	var runs []string
	for range 2 {
		events := r.fire("UserPromptSubmit").Events
		runs = append(runs, fmt.Sprintf(`"run":%q`, events[len(events)-1].Run))
		r.fire("Stop")
	}
	r.expectRefusal(r.order(cancelCommand, runs[1]), "refused")
	r.fire("SubagentStart", byChild)
	r.expectRefusal(r.order(cancelCommand, runs[0]), "invalid")
	r.expect(r.order(cancelCommand, runs[1]), "control.accepted")
	r.expectReplies(r.await("a", "PreToolUse", byChild), "a", wantStopCall)
}

func TestAHookThatTheUserAddedDoesNotPreventAPause(t *testing.T) {
	for _, hook := range []string{"PostToolBatch", "Unknown"} {
		r := newSteeredRig(t, claudeCode)
		r.awaitFrom(Origin{}, hook)
		r.expect(r.order(pauseCommand), "control.accepted")
	}
}

// R1444
func TestPauseHoldsCallsUntilResume(t *testing.T) {
	for _, tool := range []*Tool{claudeCode, codex} {
		r := newSteeredRig(t, tool)
		r.expectRefusal(r.order(resumeCommand), "invalid")
		r.expect(r.order(pauseCommand), "control.accepted")
		paused := r.expect(r.expectReplies(r.await("a", "PreToolUse")), "tool.requested progress.status")
		r.await("b", "PreToolUse", byChild)
		r.await("gone", "PreToolUse")
		r.HangUp("gone")
		r.expect(r.order(pauseCommand), "control.accepted progress.status")
		resumed := r.expect(r.expectReplies(r.order(resumeCommand), "a", "", "b", ""), "control.accepted progress.status")
		wantJSON(t, []string{paused.Subject, paused.Cause, resumed.Subject, resumed.Cause}, `["paused","control.pause","resumed","control.resume"]`)
		wantJSON(t, r.Steered(), `null`)

		r.order(pauseCommand)
		r.expect(r.await("t", "Stop"), "run.finished progress.status")
		r.await("t", "UserPromptSubmit")
		for i := range maxHeldCalls {
			r.expectReplies(r.await(fmt.Sprint(i), "PreToolUse"))
		}
		r.expectReplies(r.await("more", "PreToolUse"), "more", string(pausedCallReply))
	}
}

// R1444
func TestInterruptEndsAPause(t *testing.T) {
	r := newSteeredRig(t, codex)
	r.order(pauseCommand)
	r.await("a", "PreToolUse")
	r.expect(r.await("t", "UserPromptSubmit"), "run.cancelled run.started") // perhaps no interrupt
	r.expect(r.await("b", "PreToolUse"), "tool.requested progress.status")
	r.expect(r.expectReplies(r.fire("Interrupt"), "a", "", "b", ""), "run.cancelled progress.status")
	wantJSON(t, r.Steered(), `null`)
}

func TestShortHooksRefusePause(t *testing.T) {
	r := newRig(t, claudeCode)
	r.fire("UserPromptSubmit")
	r.expectRefusal(r.order(pauseCommand), "refused")
}

// R1444
func TestSTEER2HeldCallNeverRunsWithoutResume(t *testing.T) {
	for _, giveUp := range []func(*rig) Result{
		func(r *rig) Result { return r.Expire("a", r.now) },
		func(r *rig) Result { return r.Close(r.now) },
	} {
		r := newSteeredRig(t, claudeCode)
		r.order(pauseCommand)
		r.await("a", "PreToolUse")
		r.expect(r.expectReplies(r.check(giveUp(r)), "a", wantStopCall), "progress.status run.cancelled")

		r = newSteeredRig(t, codex)
		r.order(pauseCommand)
		r.await("a", "PreToolUse")
		r.expect(r.expectReplies(r.check(giveUp(r)), "a", string(pausedCallReply)), "")
		next := newRig(t, codex)
		if _, err := next.Restore(r.Snapshot(), r.now); err != nil {
			t.Fatal(err)
		}
		if next.await("b", "PreToolUse"); !next.Holds("b") || strings.Contains(string(pausedCallReply), "continue") {
			t.Error("Codex would run a call")
		}
	}
}

// R1442
func TestSayAddsContextForTheMainAgent(t *testing.T) {
	r := newSteeredRig(t, codex)
	r.say("one")
	r.order(aep.InstructType("codex"), `"data":{"text":"two a@example.com"}`)
	r.say(strings.Repeat("x", aep.MaxInstructionBytes))
	r.expect(r.fire("PostToolUse"), "tool.completed")
	r.expectReplies(r.await("t", "PostToolUse", byChild))
	result := r.await("a", "PostToolUse")
	r.expectReplies(result, "a", `{"hookSpecificOutput":{"additionalContext":`+string(encode(preamble+"one\n\ntwo a@example.com"))+`,"hookEventName":"PostToolUse"}}`)
	outcome := r.expect(result, "tool.completed "+delivered+" x.codex.instruction.delivered")
	wantJSON(t, published(outcome, "metadata"), `{"queued_ms":0,"via":"context"}`)
	wantJSON(t, published(outcome, "redacted"), `{"queued_ms":0,"text":"two [REDACTED:pii]","via":"context"}`)
	r.expect(r.await("b", "PreToolUse"), "tool.requested "+delivered)
}

// R1441
func TestSayIsBounded(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	for _, text := range []string{" ", "a\x00", strings.Repeat("x", aep.MaxInstructionBytes+1)} {
		r.expectRefusal(r.say(text), "invalid")
	}
	for range maxInstructions {
		r.expect(r.say("x"), "control.accepted")
	}
	r.expectRefusal(r.say("x"), "busy")
}

func TestSayWakesClaudeCode(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	for _, origin := range []Origin{{Headless: true}, {Embedded: true}} {
		origin.Ticket, origin.Rewakes = "p", true
		if r.awaitFrom(origin, "Stop"); r.Holds("p") {
			t.Errorf("a run from %+v cannot end", origin)
		}
	}
	r.expect(r.waitToWake("old"), "")
	r.expectReplies(r.waitToWake("a"), "old", "")
	r.expect(r.say("late"), "control.accepted")
	r.expect(r.expectReplies(r.fire("Stop"), "a", preamble+"late"), "run.finished "+delivered)
	r.say("early")
	r.expect(r.expectReplies(r.waitToWake("b"), "b", preamble+"early"), delivered)
	r.waitToWake("c")
	r.expectReplies(r.fire("SessionEnd"), "c", "")
}

func TestSayQueuesInCodex(t *testing.T) {
	r := newSteeredRig(t, codex)
	r.say("one")
	first := r.fire("Stop").Steering.Queue[0]
	wantJSON(t, r.say("two").Steering.Queue, `null`)
	result := r.check(r.Queued(first, true, r.now))
	r.expect(result, delivered)
	second := result.Steering.Queue[0]
	if first.Text != preamble+"one" || second.Text != preamble+"two" || first.Session != "s" {
		t.Errorf("messages = %+v and %+v", first, second)
	}
	wantJSON(t, r.expect(r.check(r.Queued(second, false, r.now)), dropped).Subject, `"queue-failed"`)
	third := r.say("three").Steering.Queue[0]
	r.expect(r.fire("SessionEnd"), dropped+" session.ended")
	r.expect(r.Queued(third, true, r.now), "")

	r = newSteeredRig(t, codex)
	r.say("one")
	wantJSON(t, r.awaitFrom(Origin{Headless: true}, "Stop").Steering.Queue, `null`)

	r = newSteeredRig(t, codex)
	r.fire("Interrupt")
	wantJSON(t, r.say("one").Steering.Queue, `null`)
	r.expect(r.await("t", "UserPromptSubmit"), "run.started "+delivered)
	r.fire("Stop")
	if len(r.say("two").Steering.Queue) != 1 {
		t.Error("an earlier interrupt still holds back the queue")
	}
}

// R1442
func TestSTEER3UndeliveredTextIsReported(t *testing.T) {
	f := func(reason string, end func(*rig) Result) {
		t.Helper()
		r := newSteeredRig(t, claudeCode)
		r.say("private")
		if strings.Contains(string(r.Snapshot()), "private") {
			t.Error("the snapshot has the text")
		}
		var reports []any
		for _, d := range end(r).Events {
			if d.Type == dropped {
				reports = append(reports, d.Cause, published(d, "metadata"))
			}
		}
		wantJSON(t, reports, `["x.sluice.control.instruct",{"reason":"`+reason+`"}]`)
	}
	f("session-ended", func(r *rig) Result { return r.fire("SessionEnd") })
	f("cancelled", func(r *rig) Result { return r.order(cancelCommand) })
	f("adapter-stopped", func(r *rig) Result { return r.Close(r.now) })
	f("adapter-stopped", func(r *rig) Result {
		result, _ := newRig(t, claudeCode).Restore(r.Snapshot(), r.now)
		return result
	})
	f("session-ended", func(r *rig) (last Result) {
		r.now = r.now.Add(time.Second)
		for i := range maxSessions {
			last = r.fire("SessionStart", fmt.Sprintf(`"session_id":"other%d"`, i))
		}
		return last
	})
}
