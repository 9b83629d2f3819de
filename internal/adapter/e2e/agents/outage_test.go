package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/test/agenttest"
	"github.com/sluice-relay/sluice/internal/test/scriptmodel"
)

// permissionDialog matches the dialogs of Claude Code and Codex.
const permissionDialog = "Do you want to proceed|Would you like to run"

func TestAgentsAskInTheirWindowsDuringAnOutage(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		// A hook that waited for this timeout would fail the test.
		w.Install(tool, "--question-timeout", "9m")
		win := w.Window(tool, "shop")
		allowInWindow := func(prompt, file string) {
			win.AwaitText(permissionDialog)
			win.Press("Enter")
			w.AwaitFile(file)
			win.AwaitFinished(prompt)
		}

		prompt := win.Play(scriptmodel.Ask("touch ~/without-adapter"))
		s := w.NextSession()
		s.AwaitQuestion()
		w.KillAdapter()
		allowInWindow(prompt, "without-adapter")
		s.AwaitEvent("run.finished") // a hook has started the adapter again
		s.AwaitState("idle")

		w.Relay.Kill()
		allowInWindow(win.Play(scriptmodel.Ask("touch ~/without-relay")), "without-relay")
		w.StartRelay()
		s.AwaitEvent("run.finished")
		s.AwaitState("idle")
	}, agenttest.ClaudeCode, agenttest.Codex)
}
