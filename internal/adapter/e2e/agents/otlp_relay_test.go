package agents

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/otlptest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

var otlpRelay = otlptest.Relay{URL: agenttest.RelayURL, Token: agenttest.Token}

// The shell joins the words, so only the command's output has PLANTED-output.
var plantedCommand = scriptmodel.Shell("echo " + otlptest.Planted + "-argument " + otlptest.Planted + "-out''put")

// Each tool runs twice without an adapter: headless with JSON, and in a window
// with the manual's settings alone.
func TestAgentsExportToTheRelay(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Write("access.toml", `grant = [{name = "agents", token = "token-that-only-publishes", may = ["publish"]}]`)
		w.Write("agent.token", "token-that-only-publishes\n")
		var log string
		restart := func() {
			w.Relay.Kill()
			log += w.Relay.Output()
			w.StartRelay("--access", "access.toml", "--data", "data", "--history", "64MiB", "--log-level", "debug", "--access-log", "on")
		}
		restart()
		proxy := otlptest.StartProxy(w.T, agenttest.RelayURL)
		followManual(w, proxy, tool)

		// These flags and variables choose JSON, and export all that the tool can.
		var flags, variables, allow, runs []string
		var end string

		switch tool.Name {
		case agenttest.ClaudeCode.Name:
			end, flags = "tool.completed Bash", []string{"--output-format", "json"}
			runs = []string{"run.finished"} // its traces have an invoke_agent span
			variables = []string{
				"OTEL_EXPORTER_OTLP_PROTOCOL=http/json", "OTEL_LOG_USER_PROMPTS=1", "OTEL_LOG_TOOL_DETAILS=1", "OTEL_LOG_TOOL_CONTENT=1",
				"OTEL_METRICS_EXPORTER=otlp", "OTEL_TRACES_EXPORTER=otlp", "CLAUDE_CODE_ENHANCED_TELEMETRY_BETA=1",
			}
		case agenttest.Codex.Name:
			end = "tool.completed exec_command"
			flags = []string{
				"-c", `otel.exporter.otlp-http.protocol="json"`, "-c", "otel.log_user_prompt=true",
				"-c", fmt.Sprintf(`otel.trace_exporter={otlp-http={endpoint="%s/v1/traces",protocol="json"}}`, proxy.URL),
			}
		default:
			end, allow = "tool.completed run_shell_command", []string{"--yolo"}
			variables = []string{"GEMINI_TELEMETRY_LOG_PROMPTS=true"}
		}
		plain := w.Env
		w.Env = slices.Concat(plain, variables, []string{strings.TrimSpace(w.Shell("env | grep ^OTEL_RESOURCE_ATTRIBUTES=")) + ",user.email=" + otlptest.Planted + "-email@example.com"})
		prompt := w.Model.Script(plantedCommand) + " " + otlptest.Planted + "-prompt"
		headless := w.Headless(tool, "shop", slices.Concat([]string{prompt}, flags, allow)...)
		headless.AwaitExit()
		otlpRelay.Await(w.T, w.Model.Usage, append(runs, end)...)
		rows := otlpRelay.Rows(w.T)
		if len(rows) != 1 || rows[0].Agent != tool.Name || rows[0].Project != "shop" || rows[0].Person != "alice" || rows[0].Host == "" {
			w.Fatalf("rows: %+v", rows)
		}
		if cost := rows[0].Usage.Cost; tool.Name != agenttest.ClaudeCode.Name && cost != 0 {
			w.Errorf("the row has the cost %v, but the tool reports none", cost)
		} else if tool.Name == agenttest.ClaudeCode.Name && (math.Abs(cost-claudeCost(w, headless)) > 1e-5 || rows[0].Usage.Currency != "USD") {
			w.Errorf("the row has %+v, want %v USD", rows[0].Usage, claudeCost(w, headless))
		}
		for _, text := range []string{"-prompt", "-argument", "-output", "-email"} {
			if !proxy.Saw(otlptest.Planted + text) {
				w.Errorf("no export has %s, so the test cannot show that the relay drops it", otlptest.Planted+text)
			}
		}

		w.Env = plain
		win := w.Window(tool, "shop", allow...)
		win.AwaitFinished(win.Play(plantedCommand))
		otlpRelay.Await(w.T, w.Model.Usage, append(runs, end, end)...)
		win.Kill()
		// Gemini CLI has only JSON.
		if !proxy.SawHeader("Content-Type", "application/json") ||
			!proxy.SawHeader("Content-Type", "application/x-protobuf") && tool.Name != agenttest.GeminiCLI.Name {
			w.Error("the tool did not use both encodings")
		}

		rows = otlpRelay.Rows(w.T)
		for _, disturb := range []func(){proxy.Replay, restart, proxy.Replay} {
			disturb()
			otlpRelay.Await(w.T, w.Model.Usage, append(runs, end, end)...)
			if now := otlpRelay.Rows(w.T); !slices.EqualFunc(now, rows, sameOwnerAndUsage) {
				w.Errorf("the rows changed from %+v to %+v", rows, now)
			}
		}
		otlpRelay.CheckPrivate(w.T, w.Path("data"), log+w.Relay.Output())
		if stored := w.Sluice("history", "export", "--data", "data"); strings.Contains(stored, otlptest.Planted) || !strings.Contains(stored, rows[0].Name) {
			w.Errorf("the history holds:\n%s", stored)
		}
	}, agenttest.ClaudeCode, agenttest.Codex, agenttest.GeminiCLI)
}

func TestExportsAppearOnTheBoard(t *testing.T) {
	nodetest.Chromium(t)
	modules := nodetest.BrowserDriver.Modules(t) // npm has no network in the World
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write("agent.token", agenttest.Token)
		proxy := otlptest.StartProxy(w.T, agenttest.RelayURL)
		followManual(w, proxy, agenttest.ClaudeCode)
		followManual(w, proxy, agenttest.Codex)
		claude := w.Headless(agenttest.ClaudeCode, "shop", "--output-format", "json", w.Model.Script(plantedCommand))
		w.Headless(agenttest.Codex, "shop", w.Model.Script(plantedCommand)).AwaitExit()
		claude.AwaitExit()
		usage := w.Model.Usage()
		var result string
		nodetest.Run(w.T, modules, map[string]any{
			"devtools": nodetest.OpenBrowser(w.T), "board": agenttest.RelayURL + "/#token=" + agenttest.Token,
			"tokens": fmt.Sprintf("%.3gK", float64(usage.Input+usage.Output)/1000), "cost": fmt.Sprintf("$%.2f", claudeCost(w, claude)),
		}, "exports.mjs").Next(&result)
		if result != "shown" {
			w.Fatal(result)
		}
	}, agenttest.ClaudeCode, agenttest.Codex)
}

// followManual applies the manual's settings for a tool.
func followManual(w *agenttest.World, proxy *otlptest.Proxy, tool agenttest.Tool) {
	script := proxy.Example(w.T, "Settings for every tool", "sh")
	switch tool.Name {
	case agenttest.ClaudeCode.Name:
		script += proxy.Example(w.T, "Claude Code", "sh")
	case agenttest.Codex.Name:
		w.Write(".codex/config.toml", w.Read(".codex/config.toml")+"\n"+proxy.Example(w.T, "Codex", "toml"))
	default:
		script += proxy.Example(w.T, "Gemini CLI", "sh")
	}
	w.Env = strings.Split(strings.TrimSpace(w.Shell(script+"env -u PWD")), "\n")
}

// claudeCost returns the cost that Claude Code prints with --output-format json.
func claudeCost(w *agenttest.World, p *agenttest.Process) float64 {
	var result struct {
		Cost float64 `json:"total_cost_usd"`
	}
	if err := json.Unmarshal([]byte(p.Output()), &result); err != nil || result.Cost == 0 {
		w.Fatalf("Claude Code printed no cost: %v", err)
	}
	return result.Cost
}

func sameOwnerAndUsage(a, b sessions.Session) bool {
	return a.Name == b.Name && a.Agent == b.Agent && a.Origin == b.Origin && a.Usage == b.Usage
}
