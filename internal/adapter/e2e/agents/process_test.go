package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// TestClaudeCodeSessions follows one window through what no single turn shows.
func TestClaudeCodeSessions(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.ClaudeCode, "--allow-say")
		win := w.Window(agenttest.ClaudeCode, "shop")
		s := checkWaking(w, win)
		checkSecondProcess(w, win, s)
		checkBackgroundSubagent(w, win, s)
	}, agenttest.ClaudeCode)
}

// checkWaking sends texts to a window in which no turn has finished. R2007
func checkWaking(w *agenttest.World, win *agenttest.Window) agenttest.Session {
	w.Await("the session", func() bool { return len(w.Sessions()) == 1 })
	step, letGo := held(scriptmodel.Shell("ls"))
	first := w.Model.Script(step)
	w.Sluice("control", "say", "--session", w.Sessions()[0].Name, first)
	s := w.NextSession()
	w.Await("the first turn", func() bool { return w.Model.Turns(first) > 0 })
	control(w, s, "cancel")
	letGo()
	s.AwaitEvent("run.cancelled")

	control(w, s, "say", w.Model.Script(scriptmodel.Fail()))
	s.AwaitEvent("run.failed")

	last := w.Model.Script()
	control(w, s, "say", last)
	win.AwaitFinished(last)
	s.AwaitEvent("run.finished")
	return s
}

// checkSecondProcess continues the session of a window that waits. R2000, R2008
func checkSecondProcess(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	prompt := win.Play(scriptmodel.Ask("touch ~/released"))
	s.AwaitQuestion()
	if p := w.Headless(agenttest.ClaudeCode, "shop", "--continue", w.Model.Script()); p.AwaitExit() != 0 {
		w.Errorf("the second process failed: %s", p.Output())
	}
	second := w.NextSession()
	second.AwaitState("ended")
	if state := s.Summary().State; second.ID != s.ID+".2" || state != "waiting" {
		w.Fatalf("after the session %s, the window's session %s is %s", second.ID, s.ID, state)
	}
	s.Answer("--option", "allow")
	w.AwaitFile("released")
	win.AwaitFinished(prompt)
	s.AwaitEvent("run.finished")
}
