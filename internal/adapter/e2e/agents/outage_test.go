package agents

import (
	"regexp"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// permissionDialog matches the dialogs of Claude Code and Codex.
const permissionDialog = "Do you want to proceed|Would you like to run"

var oneQuestion = regexp.MustCompile(`"questions": ?1\b`)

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

		if tool.Name == agenttest.ClaudeCode.Name { // R2060
			w.Relay.Kill()
			win.Play(scriptmodel.Ask("touch ~/after-outage"))
			win.AwaitText(permissionDialog)
			w.Await("the adapter to hold the hook", func() bool {
				status, _ := w.TrySluice("adapter", "status", "--json") // it fails without a relay
				return oneQuestion.MatchString(status)
			})
			w.StartRelay()
			s.Answer("--option", "allow")
			w.AwaitFile("after-outage")
		}
	}, agenttest.ClaudeCode, agenttest.Codex)
}
