package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/test/agenttest"
	"github.com/sluice-relay/sluice/internal/test/scriptmodel"
)

func TestRemoteAnswers(t *testing.T) {
	for _, tool := range []agenttest.Tool{agenttest.ClaudeCode, agenttest.Codex, agenttest.QwenCode} {
		t.Run(tool.Name, func(t *testing.T) {
			agenttest.Run(t, func(w *agenttest.World) {
				w.Install(tool)
				win := w.Window(tool, "shop")
				checkAnswers(w, win)
			}, tool)
		})
	}
}

// checkAnswers allows one command and denies two, in a window that has had no prompt.
func checkAnswers(w *agenttest.World, win *agenttest.Window) agenttest.Session {
	win.Play(scriptmodel.Ask("touch ~/allowed"), scriptmodel.Ask("touch ~/denied"), scriptmodel.Ask("touch ~/guided"))
	s := w.NextSession()
	s.AwaitState("waiting")
	s.Answer("--option", "allow")
	w.AwaitFile("allowed")
	s.AwaitEvent("tool.completed")
	s.Answer("--option", "deny")
	s.Answer("--text", "Use a branch")
	s.AwaitEvent("run.finished")
	s.AwaitState("idle")
	if w.Exists("denied") || w.Exists("guided") {
		w.Error("a denied command ran")
	}
	if !w.Model.Saw("Use a branch") {
		w.Error("the model did not get the answer's text")
	}
	return s
}
