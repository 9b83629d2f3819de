package agents

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

func TestClaudeCodeRestartsAnAdapterThatMayOnlyPublish(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write("adapter.token", "token-of-the-adapter")
		w.Write("access.toml", `grant = [{name = "adapter", token = "token-of-the-adapter", may = ["publish"]}]`)
		w.Relay.Kill()
		w.StartRelay("--access", w.Path("access.toml"))
		out := w.Shell("sluice adapter install claude-code --yes --person ada --token-file adapter.token")
		if strings.Contains(out, "Warning") || strings.Contains(out, "Left out") {
			w.Errorf("install says %s", out)
		}
		w.Shell("cd shop && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a && mv ../blog ../other && git worktree add -q ../blog")
		win := w.Window(agenttest.ClaudeCode, "blog")
		win.AwaitFinished(win.Play())
		s := w.NextSession()
		s.AwaitEvent("run.finished")
		w.Shell("sluice adapter stop")
		win.Play(scriptmodel.Ask("touch ~/allowed"))
		s.Answer("--option", "allow")
		w.AwaitFile("allowed")
		s.AwaitEvent("run.finished")
		if win.Shows(`(?i)hook (error|failed)`) {
			w.Error("the tool reports a failed hook")
		}
		for _, e := range s.Events() {
			if e.Type != "control.attention.respond" && !strings.Contains(e.JSON, `"sluiceperson":"ada","sluiceproject":"shop"`) {
				w.Errorf("without its owner: %s", e.JSON)
			}
		}
	}, agenttest.ClaudeCode)
}

func TestCodexExecSkipsChangedHooks(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex)
		w.TrustCodexHooks()
		w.Install(agenttest.Codex, "--state-dir", w.Path("moved"))
		run := w.Headless(agenttest.Codex, "shop", w.Model.Script())
		if code := run.AwaitExit(); code != 0 || w.Exists("moved/adapter.log") || strings.Contains(run.Output(), "hook") {
			w.Errorf("a hook ran or was mentioned, with exit code %d: %s", code, run.Output())
		}
	}, agenttest.Codex)
}
