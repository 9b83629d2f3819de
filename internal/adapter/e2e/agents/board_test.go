package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/test/agenttest"
	"github.com/sluice-relay/sluice/internal/test/nodetest"
	"github.com/sluice-relay/sluice/internal/test/scriptmodel"
)

func TestClaudeCodeIsAnsweredFromTheBoard(t *testing.T) {
	nodetest.Chromium(t)
	modules := nodetest.BrowserDriver.Modules(t) // npm has no network in the World
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop")
		prompt := win.Play(scriptmodel.Ask("touch ~/allowed"), scriptmodel.Ask("touch ~/denied"),
			scriptmodel.Use("AskUserQuestion", map[string]any{"questions": []any{map[string]any{
				"question": "Which colour?", "header": "Colour", "multiSelect": false,
				"options": []map[string]string{{"label": "Red", "description": "warm"}, {"label": "Blue", "description": "cold"}},
			}}}))
		var result string
		nodetest.Run(w.T, modules, map[string]string{
			"devtools": nodetest.OpenBrowser(w.T), "board": agenttest.RelayURL + "/#token=" + agenttest.Token,
		}, "board.mjs").Next(&result)
		if result != "answered" {
			w.Fatal(result)
		}
		win.AwaitFinished(prompt)
		if !w.Exists("allowed") || w.Exists("denied") {
			w.Errorf("the allowed command ran: %v; the denied command ran: %v", w.Exists("allowed"), w.Exists("denied"))
		}
		if !w.Model.Saw(`=\"Blue`) {
			w.Error("the model did not get the choice")
		}
	}, agenttest.ClaudeCode)
}
