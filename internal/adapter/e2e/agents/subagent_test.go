package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// report is a subagent's last step. Its parent reads it, so it must name no script.
var report = scriptmodel.Step{Text: "Done"}

// checkWorksOn waits for the end of a turn whose subagent cannot finish yet.
func checkWorksOn(w *agenttest.World, s agenttest.Session) {
	w.Helper()
	turn := s.AwaitEvent("delegation.subagent.started").Run
	w.Await("the end of the turn", func() bool { return turn == "" || s.AwaitEvent("run.finished").Run == turn })
	s.AwaitState("active")
}

// R2003, R2004, R2005
func checkBackgroundSubagent(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	delegate := func(step scriptmodel.Step) {
		win.Play(scriptmodel.Use("Agent", map[string]any{"description": "Helper", "prompt": w.Model.Script(step, report), "subagent_type": "general-purpose"}))
		checkWorksOn(w, s)
	}
	step, letGo := held(scriptmodel.Ask("touch ~/delegated"))
	delegate(step)
	letGo()
	s.Answer("--option", "allow")
	w.AwaitFile("delegated")
	awaitEvents(s, "delegation.subagent.stopped run.finished run.finished") // the second reports its result
	s.AwaitState("idle")

	delegate(scriptmodel.Think())
	win.Press("C-x", "C-k", "C-x", "C-k") // stops it without a hook
	awaitEvents(s, "delegation.subagent.stopped run.cancelled run.finished")
	s.AwaitState("idle")

	win.Type("/compact")
	s.AwaitEvent("session.compacted")
	if stops := s.Events("delegation.subagent.stopped"); len(stops) != 2 {
		w.Errorf("two subagents stopped %d times", len(stops))
	}
}

// R2003, R2004
func TestCodexSubagents(t *testing.T) {
	call := func(name string, input map[string]any) scriptmodel.Step {
		return scriptmodel.Step{Calls: []scriptmodel.Call{{Namespace: "multi_agent_v1", Name: name, Input: input}}}
	}
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex)
		win := w.Window(agenttest.Codex, "shop")
		step, letGo := held(scriptmodel.Shell("ls"))
		win.Play(call("spawn_agent", map[string]any{"message": w.Model.Script(step, report)}))
		s := w.NextSession()
		checkWorksOn(w, s)
		letGo()
		id := s.AwaitEvent("delegation.subagent.stopped").Subject
		s.AwaitState("idle")

		further := w.Model.Script(scriptmodel.Think())
		win.AwaitFinished(win.Play(call("send_input", map[string]any{"target": id, "message": further})))
		w.Await("the further task", func() bool { return w.Model.Turns(further) > 0 })
		s.AwaitState("active")
		win.AwaitFinished(win.Play(call("close_agent", map[string]any{"target": id})))
		s.AwaitState("idle")
	}, agenttest.Codex)
}
