package hooks

import "testing"

// arm fires the background hook of an event from a window.
func (r *rig) arm(ticket, hook string, members ...string) Result {
	r.t.Helper()
	return r.awaitFrom(Origin{Process: window.Process, Ticket: ticket, Rewakes: true}, hook, members...)
}

// R2007
func TestSayWakesAfterAnyEndOfATurn(t *testing.T) {
	for _, end := range []func(*rig){
		func(r *rig) { r.fire("StopFailure") },
		func(r *rig) { r.fire("Interrupt") },
		func(r *rig) { r.order(cancelCommand); r.await("t", "PreToolUse") },
	} {
		r := newSteeredRig(t, claudeCode)
		r.expect(r.arm("a", promptHook), "")
		end(r)
		r.expect(r.expectReplies(r.say("go on"), "a", preamble+"go on"), "control.accepted "+delivered)
		r.expectReplies(r.await("t", "PreToolUse"))
	}
}

// R2007
func TestWakingHookMayOvertakeItsEvent(t *testing.T) {
	r := newRig(t, claudeCode)
	r.options.AllowSay = true
	for _, id := range []string{"s", "s.2"} {
		r.expect(r.arm("a", "SessionStart"), "")
		r.expect(r.awaitFrom(window, "SessionStart"), "session.started")
		r.expectReplies(r.order("x.sluice.control.instruct", `"session":"`+id+`","data":{"text":"hello"}`), "a", preamble+"hello")
		r.awaitFrom(window, "SessionEnd")
	}
	r.arm("a", "SessionStart")
	r.expectReplies(r.awaitFrom(script, "SessionStart"), "a", "") // another process was quicker

	r = newSteeredRig(t, claudeCode)
	r.fire("Stop")
	r.say("waiting")
	r.expect(r.arm("a", promptHook, `"prompt_id":"p"`), "")
	r.expect(r.await("t", promptHook, `"prompt_id":"p"`), "run.started "+delivered)
}

// R2008
func TestWakingHooksWaitOnlyInAWindow(t *testing.T) {
	r := newSteeredRig(t, claudeCode)
	for _, hook := range []string{"SessionStart", promptHook, "Stop"} {
		for _, origin := range []Origin{{Headless: true}, {Embedded: true}} {
			origin.Ticket, origin.Rewakes = "p", true
			r.expect(r.awaitFrom(origin, hook), "")
			if r.Holds("p") {
				t.Errorf("%s holds up a run from %+v", hook, origin)
			}
		}
	}
}
