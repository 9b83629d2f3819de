package hooks

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

const usageData = `{"gen_ai.usage.input_tokens":1500,"gen_ai.request.model":"m","cost":{"total":0.00646,"currency":"USD"}}`

func (r *rig) use(id, session string, at time.Time) Result {
	return r.check(r.AddUsage([]Usage{{ID: id, Session: session, Time: at, Data: []byte(usageData)}}, r.now))
}

func (r *rig) pass(d time.Duration) Result {
	r.now = r.now.Add(d)
	return r.check(r.FailStalledRuns(r.now))
}

func (r *rig) request(session string, status int) {
	r.NoteRequests([]Request{{Session: session, Time: r.now, Failed: status != 200, Status: status}}, r.now)
}

// R1403, HOOK-6.
func TestUsageIsAddedOnceAndStartsNothing(t *testing.T) {
	r := newRig(t, codex)
	r.expect(r.use("early", "s", r.now), "")
	r.expect(r.use("stranger", "other", r.now), "")
	r.expect(r.use("early", "s", r.now), "")
	d := r.expect(r.fire("SessionStart"), "session.started "+aep.TypeUsage)
	wantJSON(t, published(d, "metadata"), usageData)

	first := r.now
	r.fire("UserPromptSubmit", `"turn_id":"t1"`)
	r.pass(time.Second)
	r.fire("UserPromptSubmit", `"turn_id":"t2"`)
	if d := r.expect(r.use("late", "s", first), aep.TypeUsage); d.Run != "t1" || d.ID != "late" || d.Time != first {
		t.Errorf("usage of the first run: %+v", d)
	}
	r.fire("SessionEnd")
	if d := r.expect(r.use("last", "s", r.now), aep.TypeUsage); d.Session != "s" || d.Run != "t2" {
		t.Errorf("usage after the end: %+v", d)
	}
	if got := r.UsageCounts(); got.Added != 3 || got.Unmatched != 1 || len(r.sessions) != 1 {
		t.Errorf("%+v, with %d sessions", got, len(r.sessions))
	}
}

// R1403
func TestUsageOfSubagentsGoesToTheirSession(t *testing.T) {
	r := newRig(t, codex)
	r.fire("SessionStart")
	r.expect(r.use("1", "child", r.now), "")
	r.expect(r.fire("SubagentStart", `"agent_id":"child"`), "delegation.subagent.started "+aep.TypeUsage)
	r.fire("SubagentStop", `"agent_id":"child"`)
	restarted := newRig(t, codex)
	if _, err := restarted.Restore(r.Snapshot(), r.now); err != nil {
		t.Fatal(err)
	}
	if d := r.expect(restarted.use("2", "child", r.now), aep.TypeUsage); d.Session != "s" {
		t.Errorf("the session is %q", d.Session)
	}
}

// R2900, HOOK-6
func TestUsageOfUnnamedThreadsSharesASessionADay(t *testing.T) {
	r := newRig(t, codex)
	r.options.HooksEverywhere = func() bool { return true }
	after := func(d time.Duration) Result {
		r.now = r.now.Add(d)
		return r.check(r.AddUnnamedUsage(r.now))
	}
	r.use("1", "title", r.now)
	r.use("2", "s", r.now)
	r.expect(after(unnamedUsageWait-time.Second), "")
	r.expect(r.fire("SessionStart"), "session.started "+aep.TypeUsage)
	const whole = "session.started " + aep.TypeUsage + " session.ended"
	first := r.expect(after(time.Second), whole)
	r.expect(after(time.Second), "")

	r.use("3", "another title", r.now)
	if d := r.expect(after(unnamedUsageWait), aep.TypeUsage); d.Session != first.Session || d.Session == "s" || d.Run != "" {
		t.Errorf("the same day: %+v", d)
	}
	r.AddUsage([]Usage{{ID: "4", Session: "saved", Time: r.now, Received: r.now, Data: []byte(usageData)}}, r.now.Add(24*time.Hour))
	if d := r.expect(after(24*time.Hour), whole); d.Session == first.Session {
		t.Errorf("after a restart on the next day: %+v", d)
	}
	if got := r.UsageCounts(); got.Added != 4 || got.Unmatched != 0 {
		t.Errorf("%+v", got)
	}
}

// R2900
func TestUsageOfUnnamedThreadsStaysPrivate(t *testing.T) {
	for tool, everywhere := range map[*Tool]bool{codex: false, claudeCode: true} {
		r := newRig(t, tool)
		r.options.HooksEverywhere = func() bool { return everywhere }
		r.use("1", "another project", r.now)
		r.expect(r.AddUnnamedUsage(r.now.Add(unnamedUsageWait)), "")
		r.expect(r.AddUnnamedUsage(r.now.Add(earlyUsageWait+time.Second)), "")
		if len(r.EarlyUsage()) > 0 {
			t.Errorf("%s: the usage still waits", tool.Name)
		}
	}
}

func TestWaitingUsageIsBounded(t *testing.T) {
	r := newRig(t, claudeCode)
	for i := range maxEarlyUsage + 1 {
		r.use(fmt.Sprint(i), "s", r.now)
	}
	if len(r.meter.early) != maxEarlyUsage {
		t.Errorf("%d wait", len(r.meter.early))
	}
	r.pass(earlyUsageWait + time.Second)
	r.expect(r.fire("SessionStart"), "session.started")
}

// R1404
func TestCodexFailsAtItsLastFailedRequest(t *testing.T) {
	f := func(name string, play func(r *rig)) {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, codex)
			r.fire("UserPromptSubmit", `"turn_id":"t1"`)
			r.pass(time.Second)
			r.request("s", 500)
			r.expect(r.pass(retryWait(500)-time.Second), "")
			play(r)
			r.expect(r.pass(time.Hour), "")
		})
	}
	f("nothing follows", func(r *rig) {
		d := r.expect(r.pass(time.Second), "run.failed")
		wantJSON(r.t, published(d, "metadata"), `{"reason":"server_error","error":{"type":"api_error_500"},"duration_ms":1000}`)
	})
	f("a retry succeeds", func(r *rig) { r.request("s", 200) })
	f("a retry fails", func(r *rig) {
		r.request("s", 429)
		r.expect(r.pass(time.Second), "")
		r.expect(r.pass(retryWait(429)), "run.failed")
	})
	f("a subagent goes on", func(r *rig) {
		r.fire("SubagentStart", `"agent_id":"child"`)
		r.request("child", 200)
		r.expect(r.pass(time.Second), "run.started run.failed")
	})
	f("a hook overtakes the export", func(r *rig) {
		r.fire("PreToolUse", `"turn_id":"t1"`)
		r.NoteRequests([]Request{{Session: "s", Time: r.now.Add(-time.Second), Failed: true, Status: 500}}, r.now)
	})
	f("the next prompt", func(r *rig) { r.expect(r.fire("UserPromptSubmit", `"turn_id":"t2"`), "run.failed run.started") })
	f("the session ends", func(r *rig) { r.expect(r.fire("SessionEnd"), "run.failed session.ended") })
	f("the user interrupts", func(r *rig) { r.expect(r.fire("Interrupt", `"turn_id":"t1"`), "run.cancelled") })
	f("a very slow retry succeeds", func(r *rig) {
		r.expect(r.pass(time.Second), "run.failed")
		r.expect(r.fire("PreToolUse", `"turn_id":"t1"`), "run.started tool.requested")
		r.expect(r.fire("Stop", `"turn_id":"t1"`), "run.finished")
	})
}
