package agents

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// usageGap returns the tokens that the model has reported and the session lacks,
// with the session's cost.
func usageGap(w *agenttest.World, s agenttest.Session) (input, output int, cost float64) {
	used := s.Summary().Usage
	model := w.Model.Usage()
	return model.Input - int(used.InputTokens), model.Output - int(used.OutputTokens), used.Cost
}

// awaitUsageGap waits until a session lacks just these tokens, and checks the number
// of all sessions.
func awaitUsageGap(w *agenttest.World, s agenttest.Session, input, output, sessions int) {
	w.Helper()
	w.Await("the model's totals", func() bool {
		in, out, _ := usageGap(w, s)
		return in == input && out == output
	})
	if n := len(w.Sessions()); n != sessions {
		w.Errorf("%d sessions", n)
	}
}

// runWithoutAdapter runs a tool whose hooks are off, so that its exports are
// refused. It returns the model's usage so far.
func runWithoutAdapter(w *agenttest.World, tool agenttest.Tool, flags ...string) scriptmodel.Usage {
	w.Helper()
	run := w.Headless(tool, "shop", append(flags, w.Model.Script())...)
	if code := run.AwaitExit(); code != 0 || regexp.MustCompile(`(?i)otel|export|v1/logs`).MatchString(run.Output()) || len(w.Sessions()) > 0 {
		w.Errorf("exit code %d, %d sessions: %s", code, len(w.Sessions()), run.Output())
	}
	return w.Model.Usage()
}

func TestAdapterAddsUsageOfClaudeCode(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.ClaudeCode, "--telemetry", "--project", w.Path("shop"))
		before := runWithoutAdapter(w, agenttest.ClaudeCode, `--settings={"disableAllHooks":true}`)
		subagent := scriptmodel.Use("Agent", map[string]any{"description": "Look", "subagent_type": "general-purpose", "prompt": w.Model.Script()})
		w.Headless(agenttest.ClaudeCode, "shop", w.Model.Script(subagent)).AwaitExit()
		s := w.NextSession()
		s.AwaitEvent("delegation.subagent.stopped")
		awaitUsageGap(w, s, before.Input, before.Output, 1)
		if _, _, cost := usageGap(w, s); cost <= 0 {
			w.Errorf("the cost is %v", cost)
		}
		s.AwaitState("ended")
	}, agenttest.ClaudeCode)
}

// R2900
func TestAdapterAddsUsageAndFailureOfCodex(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		original := w.Read(".codex/config.toml")
		w.Install(agenttest.Codex, "--telemetry")
		before := runWithoutAdapter(w, agenttest.Codex) // the hooks are not trusted yet
		win := w.Window(agenttest.Codex, "shop")
		win.Play()
		s := w.NextSession()
		s.AwaitEvent("run.finished")
		w.Await("the first request, and that for a title, which names no session", func() bool {
			return strings.Contains(w.Shell("sluice adapter status"), "2 requests added, 0 without a session") && len(s.Events(aep.TypeUsage)) == 1
		})
		input, output, _ := usageGap(w, s)
		w.Await("the title's usage in an ended session", func() bool {
			return slices.ContainsFunc(w.Sessions(), func(other agenttest.Summary) bool {
				return other.State == "ended" && int(other.Usage.InputTokens) == input-before.Input
			})
		})

		spawn := scriptmodel.Call{Namespace: "multi_agent_v1", Name: "spawn_agent", Input: map[string]any{"message": w.Model.Script()}}
		var retried atomic.Bool
		win.AwaitFinished(win.Play(scriptmodel.Step{From: func(string) scriptmodel.Step {
			if retried.Swap(true) {
				return scriptmodel.Step{Calls: []scriptmodel.Call{spawn}}
			}
			return scriptmodel.Step{Status: http.StatusInternalServerError}
		}}))
		s.AwaitEvent("delegation.subagent.stopped")
		s.AwaitEvent("run.finished")
		win.Play(scriptmodel.Fail())
		if e := s.AwaitEvent("run.failed"); !strings.Contains(e.JSON, "api_error_400") || len(s.Events("run.failed", "run.cancelled")) != 1 {
			w.Errorf("the first failure is %s", e.JSON)
		}
		awaitUsageGap(w, s, input, output, 2)

		w.Shell("sluice adapter uninstall codex --yes") // Codex has since written to the file
		if text := w.Read(".codex/config.toml"); strings.Contains(text, "otel") || !strings.Contains(text, strings.TrimSpace(original[strings.Index(original, "[model_"):])) {
			w.Errorf("uninstall leaves %s", text)
		}
	}, agenttest.Codex)
}
