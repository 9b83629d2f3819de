package agents

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

var whichStore = map[string]any{"questions": []map[string]any{{
	"id": "store", "header": "Store", "question": "Which store?",
	"options": []map[string]string{{"label": "Redis", "description": "A server"}, {"label": "SQLite", "description": "A file"}},
}}}

// checkShown expects a waiting session whose question only the window can answer,
// and picks the dialog's first choice.
func checkShown(w *agenttest.World, win *agenttest.Window, s agenttest.Session, prompt, screen string) {
	w.Helper()
	s.AwaitState("waiting")
	q := s.AwaitQuestion()
	if !strings.Contains(q.JSON, prompt) || !strings.Contains(q.JSON, `"respond_via":["oob"]`) || q.Data["options"] != nil ||
		!strings.Contains(q.JSON, `"sluiceproject":"shop"`) {
		w.Errorf("the question is %s", q.JSON)
	}
	win.AwaitText(screen)
	win.Press("Enter")
	s.AwaitEvent("tool.completed")
	s.AwaitEvent("run.finished")
	s.AwaitState("idle")
}

func TestCodexUserInputWaits(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex)
		win := w.Window(agenttest.Codex, "shop")
		ask := scriptmodel.Step{Calls: []scriptmodel.Call{{Name: "request_user_input", Namespace: "message_user", Input: whichStore}}}
		win.AwaitFinished(win.Play(ask, scriptmodel.Shell("ls"))) // refused outside plan mode
		s := w.NextSession()
		s.AwaitEvent("attention.resolved")
		s.AwaitEvent("tool.completed")
		s.AwaitEvent("run.finished")
		win.Press("BTab")
		win.AwaitText("Plan mode")
		win.Play(ask)
		checkShown(w, win, s, "Which store?", "SQLite")
	}, agenttest.Codex)
}

func TestQwenCodeQuestionAndPlanWait(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.QwenCode)
		win := w.Window(agenttest.QwenCode, "shop")
		win.Play(scriptmodel.Use("ask_user_question", whichStore))
		s := w.NextSession()
		checkShown(w, win, s, "Which store?", "Type something")
		win.Type("/plan")
		win.AwaitText("(?i)plan mode")
		win.Play(scriptmodel.Use("exit_plan_mode", map[string]string{"plan": "Do it"}))
		checkShown(w, win, s, "exit_plan_mode", "keep planning")
	}, agenttest.QwenCode)
}

func TestGeminiCLIDialogsWait(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.GeminiCLI)
		win := w.Window(agenttest.GeminiCLI, "shop")
		win.Play(scriptmodel.Shell("touch ~/made"))
		s := w.NextSession()
		checkShown(w, win, s, "touch ~/made", "Allow once")
		win.Play(scriptmodel.Use("write_file", map[string]string{"file_path": "notes.txt", "content": "PRIVATE"}))
		checkShown(w, win, s, "notes.txt", "Allow once")
		win.Play(scriptmodel.Shell("touch ~/refused"))
		win.AwaitText("Allow once")
		win.Press("Escape")
		win.AwaitText("(?i)cancelled")
		s.AwaitState("waiting") // no hook reports the refusal
		win.AwaitFinished(win.Play())
		s.AwaitEvent("run.cancelled")
		s.AwaitState("idle")
		for _, e := range s.Events() {
			if e.Type == "session.compacted" || strings.Contains(e.JSON, "PRIVATE") {
				w.Errorf("the relay has %s", e.JSON)
			}
		}
	}, agenttest.GeminiCLI)
}

func TestOpenCodeQuestionWaitsAndErrorFails(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex) // the plugin uses the settings that this saves
		w.Write(".config/opencode/plugins/sluice.js", manual.Page(w.T, "examples/opencode-plugin.mjs"))
		win := w.Window(agenttest.OpenCode, "shop")
		win.Play(scriptmodel.Use("question", whichStore))
		s := w.NextSession()
		checkShown(w, win, s, "Which store?", "Type your own")
		win.Play(scriptmodel.Fail())
		s.AwaitEvent("run.failed")
		win.Play(scriptmodel.Think())
		win.Press("Escape")
		win.AwaitText("again to interrupt")
		win.Press("Escape")
		s.AwaitEvent("run.cancelled")
	}, agenttest.OpenCode)
}
