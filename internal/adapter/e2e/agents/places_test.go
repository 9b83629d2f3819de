package agents

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
)

var installable = []agenttest.Tool{agenttest.ClaudeCode, agenttest.Codex, agenttest.GeminiCLI, agenttest.QwenCode}

func TestToolsReadAProjectsHooks(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Install(tool, "--project", w.Path("shop"))
		if tool.Name == agenttest.Codex.Name {
			w.TrustCodexHooks()
		}
		w.Headless(tool, "shop", w.Model.Script())
		w.NextSession().AwaitEvent("run.finished")
	}, installable...)
}

func TestToolsReadHooksInAMovedDirectory(t *testing.T) {
	// The variable, and the command that moves the tool's files to ~/moved.
	moves := map[string][2]string{
		"claude-code": {"CLAUDE_CONFIG_DIR", "mkdir moved && mv .claude.json moved"},
		"codex":       {"CODEX_HOME", "mv .codex moved"},
		"gemini-cli":  {"GEMINI_CLI_HOME", "mkdir moved && mv .gemini moved"},
		"qwen-code":   {"QWEN_HOME", "mv .qwen moved"},
	}
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Shell(moves[tool.Name][1])
		w.Env = append(w.Env, moves[tool.Name][0]+"="+w.Path("moved"))
		w.Install(tool)
		if tool.Name == agenttest.Codex.Name {
			w.TrustCodexHooks()
		}
		w.Headless(tool, "shop", w.Model.Script())
		w.NextSession().AwaitEvent("run.finished")
	}, installable...)
}
