package agents

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

func TestRemoteAnswers(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Install(tool)
		checkAnswers(w, w.Window(tool, "shop"))
	}, agenttest.ClaudeCode, agenttest.Codex, agenttest.QwenCode)
}

// checkAnswers allows one command and denies two, in a window that has had no prompt.
func checkAnswers(w *agenttest.World, win *agenttest.Window) {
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
}

func TestClaudeCodeForms(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		server, err := filepath.Abs("testdata/form-server.mjs")
		if err != nil {
			w.Fatal(err)
		}
		w.Install(agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop", "--allowedTools", "mcp__forms__ship",
			"--mcp-config", fmt.Sprintf(`{"mcpServers":{"forms":{"command":"node","args":[%q]}}}`, server))
		ask := scriptmodel.Use("AskUserQuestion", json.RawMessage(`{"questions":[{"question":"Which colour?","header":"Colour",
			"multiSelect":false,"options":[{"label":"Red","description":"warm"},{"label":"Blue","description":"cold"}]},
			{"question":"Which sizes?","header":"Sizes",
			"multiSelect":true,"options":[{"label":"Tiny","description":"small"},{"label":"Huge","description":"large"}]}]}`))
		prompt := win.Play(ask, ask)
		s := w.NextSession()
		awaitModel := func(text string) { w.Await("the model to read "+text, func() bool { return w.Model.Saw(text) }) }

		w.Step("choices, and text in place of one", func() {
			s.Answer("--values", `{"1":"2","2":["1","2"]}`)
			awaitModel("Tiny, Huge")
			awaitModel(`=\"Blue`)
			s.Answer("--values", `{"1":"Mauve","2":["1"]}`)
			awaitModel(`=\"Mauve`)
			win.AwaitFinished(prompt)
		})
		ship := scriptmodel.Use("mcp__forms__ship", struct{}{})
		w.Step("an MCP form", func() {
			prompt := win.Play(ship)
			win.AwaitText(hereHint)
			s.Answer("--values", `{"region":"north"}`)
			awaitModel("Shipped to north")
			win.AwaitFinished(prompt)
		})
		w.Step("an MCP form in the window", func() {
			w.Sluice("adapter", "here")
			prompt := win.Play(ship)
			win.AwaitText("Accept")
			s.AwaitState("waiting")
			win.Type("southwest")
			win.Press("Enter")
			awaitModel("Shipped to southwest")
			win.AwaitFinished(prompt)
			s.AwaitState("idle")
			for _, e := range s.Events() {
				if strings.Contains(e.JSON, "southwest") {
					w.Errorf("the relay has the typed value: %s", e.JSON)
				}
			}
		})
	}, agenttest.ClaudeCode)
}
