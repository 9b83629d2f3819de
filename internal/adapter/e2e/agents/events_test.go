package agents

import (
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// awaitEvents waits for one more event of each type.
func awaitEvents(s agenttest.Session, types string) {
	for typ := range strings.FieldsSeq(types) {
		s.AwaitEvent(typ)
	}
}

const wholeRun = "run.started tool.requested tool.completed run.finished"

func TestClaudeCodeEvents(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Env = append(w.Env, "CLAUDE_CODE_ENABLE_TODO_TOOLS=1")
		w.Install(agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop")
		win.Play(scriptmodel.Shell("ls"), scriptmodel.Shell("ls missing"))
		s := w.NextSession()
		awaitEvents(s, "session.started tool.failed "+wholeRun)

		win.Play(scriptmodel.Use("TaskCreate", map[string]any{"subject": "Tidy", "description": "Tidy up"}),
			scriptmodel.Use("TaskUpdate", map[string]any{"taskId": "1", "status": "completed"}))
		awaitEvents(s, "progress.task.planned progress.task.completed run.finished")

		win.Play(scriptmodel.Fail())
		awaitEvents(s, "run.failed")

		win.Play(scriptmodel.Use("Agent", map[string]any{"description": "Look", "subagent_type": "general-purpose", "prompt": w.Model.Script()}))
		awaitEvents(s, "delegation.subagent.started delegation.subagent.stopped run.finished")

		win.Type("/compact")
		awaitEvents(s, "session.compacted")
		win.Close()
		s.AwaitState("ended")

		w.Headless(agenttest.ClaudeCode, "shop", "--resume", s.ID, w.Model.Script())
		if resumed := w.NextSession(); resumed.ID != s.ID+".2" {
			w.Errorf("the session %s resumed as %s", s.ID, resumed.ID)
		}
	}, agenttest.ClaudeCode)
}

func TestCodexEvents(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex)
		win := w.Window(agenttest.Codex, "shop")
		win.Play(scriptmodel.Shell("ls missing"))
		s := w.NextSession()
		awaitEvents(s, "session.started "+wholeRun) // a failed call also completes

		win.Play(scriptmodel.Think())
		win.Press("Escape")
		awaitEvents(s, "run.cancelled")

		spawn := scriptmodel.Call{Namespace: "multi_agent_v1", Name: "spawn_agent", Input: map[string]any{"message": w.Model.Script()}}
		win.Play(scriptmodel.Step{Calls: []scriptmodel.Call{spawn}})
		awaitEvents(s, "delegation.subagent.started delegation.subagent.stopped run.finished")

		win.Type("/compact")
		awaitEvents(s, "session.compacted")

		w.Headless(agenttest.Codex, "blog", w.Model.Script(scriptmodel.Shell("ls")))
		awaitEvents(w.NextSession(), wholeRun+" session.ended")
	}, agenttest.Codex)
}

func TestGeminiAndQwenEvents(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Install(tool)
		win := w.Window(tool, "shop")
		win.Play(scriptmodel.Shell("ls"))
		s := w.NextSession()
		awaitEvents(s, "session.started "+wholeRun)
		s.AwaitState("idle")
		win.Type("/quit")
		s.AwaitState("ended")
	}, agenttest.GeminiCLI, agenttest.QwenCode)
}

func TestOpenCodeEvents(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		plugin, err := os.ReadFile("../../../../docs/examples/opencode-plugin.mjs")
		if err != nil {
			w.Fatal(err)
		}
		w.Write(".config/opencode/plugins/sluice.js", string(plugin))
		w.Install(agenttest.ClaudeCode) // saves the settings that the plugin uses
		win := w.Window(agenttest.OpenCode, "shop")
		win.Play(scriptmodel.Shell("ls"))
		s := w.NextSession()
		s.AwaitState("waiting")
		win.AwaitText("Permission required")
		win.Press("Enter")
		awaitEvents(s, "session.started attention.resolved "+wholeRun)
		s.AwaitState("idle")
		checkFailedCall(w, win, s)
	}, agenttest.OpenCode)
}
