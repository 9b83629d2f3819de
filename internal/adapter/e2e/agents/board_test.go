package agents

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/agenttest"
	"github.com/sluice-relay/sluice/internal/test/nodetest"
	"github.com/sluice-relay/sluice/internal/test/scriptmodel"
)

// R1310, R1313, R1314: "sluice up" is the only command of Sluice that the user runs.
func TestClaudeCodeIsAnsweredFromTheBoard(t *testing.T) {
	nodetest.Chromium(t)
	modules := nodetest.BrowserDriver.Modules(t) // npm has no network in the World
	agenttest.Run(t, func(w *agenttest.World) {
		w.Relay.Kill()
		// The browser only notes the address, which the script below opens.
		w.Write("browser", "echo $1 >~/opening && mv ~/opening ~/opened")
		w.Env = append(w.Env, "BROWSER=sh "+w.Path("browser"))
		up := w.Terminal("up")
		for _, reply := range [][2]string{{"Claude Code", "y"}, {"Codex", "n"}, {"Gemini CLI", "n"}, {"Qwen Code", "n"}} {
			up.AwaitText("Install the adapter for " + reply[0])
			up.Press(reply[1], "Enter")
		}
		for _, question := range []string{"Send prompts, replies", "Allow Say"} { // R2140
			up.AwaitText(question)
			up.Press("Enter")
		}
		w.AwaitFile("opened")
		board := nodetest.Run(w.T, modules, map[string]string{
			"devtools": nodetest.OpenBrowser(w.T), "board": strings.TrimSpace(w.Read("opened")),
		}, "board.mjs")
		up.AwaitText("Press Ctrl-C")

		win := w.Window(agenttest.ClaudeCode, "shop")
		prompt := win.Play(scriptmodel.Ask("touch ~/allowed"), scriptmodel.Ask("touch ~/denied"),
			scriptmodel.Use("AskUserQuestion", map[string]any{"questions": []any{map[string]any{
				"question": "Which colour?", "header": "Colour", "multiSelect": false,
				"options": []map[string]string{{"label": "Red", "description": "warm"}, {"label": "Blue", "description": "cold"}},
			}}}))
		var result string
		board.Next(&result)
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
