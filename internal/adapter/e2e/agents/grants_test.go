package agents

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

type arguments = map[string]any

// inEachCodexChannel runs check in a window in the daemon, and in one that has only hooks.
func inEachCodexChannel(w *agenttest.World, check func(*agenttest.Window, agenttest.Session)) {
	w.Install(agenttest.Codex, "--capture", "redacted")
	w.Sluice("adapter", "away")
	open := func(channel string, args ...string) {
		w.Step(channel, func() {
			win := w.Window(agenttest.Codex, "shop", args...)
			win.AwaitFinished(win.Play())
			s := w.NextSession()
			w.Await("the channel in the status", func() bool {
				return strings.Contains(w.Sluice("adapter", "status"), channel+": "+s.ID)
			})
			check(win, s)
		})
	}
	open("through the daemon")
	open("through hooks only", "-c", "model_reasoning_effort=low")
}

// expectWindowOnly checks that a remote Allow of the next question is refused, and
// dismisses its dialog.
func expectWindowOnly(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	w.Helper()
	q := s.AwaitQuestion()
	if !strings.Contains(q.JSON, `"respond_via":["oob"]`) {
		w.Fatalf("a remote answer is offered: %s", q.JSON)
	}
	win.AwaitText("Would you like to")
	if out, err := w.TrySluice("control", "respond", "--session", s.ID, "--attention", q.ID, "--option", "allow"); err == nil {
		w.Fatalf("a remote answer is taken: %s", out)
	}
	win.Press("Escape")
	s.AwaitState("idle")
}

func escalated(command string, more arguments) scriptmodel.Step {
	input := arguments{"cmd": command, "sandbox_permissions": "require_escalated", "justification": "Scripted step"}
	maps.Copy(input, more)
	return scriptmodel.Use("exec_command", input)
}

func withAccessTo(folder string) arguments {
	return arguments{
		"cmd": "touch " + folder + "/granted", "justification": "Scripted step",
		"sandbox_permissions":    "with_additional_permissions",
		"additional_permissions": arguments{"file_system": arguments{"write": []string{folder}}},
	}
}

var terminalID = regexp.MustCompile(`session ID (\d+)`)

// typeIntoTerminal sends a line to the command that was started last.
func typeIntoTerminal(request string) scriptmodel.Step {
	id := 0
	for _, match := range terminalID.FindAllStringSubmatch(request, -1) {
		id, _ = strconv.Atoi(match[1]) // the pattern allows only digits
	}
	return scriptmodel.Use("write_stdin", arguments{"session_id": id, "chars": "touch ~/typed\n"})
}

// R2072, R2560
func TestCodexGrantsMoreOnlyInItsWindow(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write(".codex/config.toml", "features.exec_permission_approvals = true\n"+w.Read(".codex/config.toml"))
		inEachCodexChannel(w, func(win *agenttest.Window, s agenttest.Session) {
			win.Play(scriptmodel.Use("exec_command", withAccessTo(w.Path("wiki"))))
			expectWindowOnly(w, win, s)

			win.Play(escalated("sh", arguments{"tty": true, "yield_time_ms": 250}), scriptmodel.Step{From: typeIntoTerminal})
			s.Answer("--option", "allow")
			expectWindowOnly(w, win, s)
			if w.Exists("wiki/granted") || w.Exists("typed") {
				w.Error("a refused call ran")
			}
		})
	}, agenttest.Codex)
}

// Covers R2072.
func TestCodexRetriesOutsideItsSandbox(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		const settings = `sandbox_mode = "read-only"
approval_policy = {granular = {sandbox_approval = true, rules = true, mcp_elicitations = true}}
`
		w.Write(".codex/config.toml", settings+w.Read(".codex/config.toml"))
		w.Install(agenttest.Codex)
		win := w.Window(agenttest.Codex, "shop")
		win.AwaitFinished(win.Play())
		s := w.NextSession()
		s.AwaitEvent("run.finished")
		w.Await("the daemon in the status", func() bool {
			return strings.Contains(w.Sluice("adapter", "status"), "through the daemon: "+s.ID)
		})
		asked := func() bool { return len(s.Events("attention.requested")) > 0 }
		for runs := 1; !asked(); runs++ {
			if runs > 10 {
				w.Skip("Codex retries only a command that fails within 150 ms, and this machine is too busy for that")
			}
			win.Play(scriptmodel.Use("exec_command", arguments{"cmd": `true && touch ~/"it's retried"`, "login": false}))
			w.Await("a question or the run's end", func() bool { return asked() || len(s.Events("run.finished")) > runs })
		}
		if q := s.Answer("--option", "allow"); !strings.Contains(q.JSON, "outside the sandbox") {
			w.Errorf("the question is %s", q.JSON)
		}
		w.AwaitFile("it's retried")
	}, agenttest.Codex)
}

// R2561, R2562
func TestCodexHidesTheArgumentsOfACall(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex, "--headless-wait")
		w.TrustCodexHooks()
		script := func(input any) string {
			text, err := json.Marshal(input)
			if err != nil {
				w.Fatal(err)
			}
			// The script does not spell out what it asks for.
			computed := strings.Replace(string(text), "with_", `with" + "_`, 1)
			return w.Model.Script(scriptmodel.Use("exec", fmt.Sprintf("await tools.exec_command(%s)", computed)))
		}
		const codeModel = "--model=gpt-6-sol"

		w.Step("a script that can ask for extra permissions", func() {
			w.Headless(agenttest.Codex, "shop", codeModel, "--enable=exec_permission_approvals", script(withAccessTo(w.Path("wiki"))))
			s := w.NextSession()
			if q := s.AwaitEvent("attention.requested"); !strings.Contains(q.JSON, `"respond_via":["oob"]`) {
				w.Fatalf("a remote answer is offered: %s", q.JSON)
			}
			s.AwaitEvent("run.finished")
			if w.Exists("wiki/granted") {
				w.Error("the call ran")
			}
		})
		w.Step("a script that cannot", func() {
			w.Headless(agenttest.Codex, "shop", codeModel, script(escalated("touch ~/scripted", nil).Calls[0].Input))
			if q := w.NextSession().Answer("--option", "allow"); strings.Contains(q.JSON, "extra permissions") {
				w.Errorf("the question is %s", q.JSON)
			}
			w.AwaitFile("scripted")
		})
		w.Step("no transcript", func() {
			w.Headless(agenttest.Codex, "shop", "--ephemeral", w.Model.Script(scriptmodel.Ask("touch ~/ephemeral")))
			if q := w.NextSession().Answer("--option", "allow"); !strings.Contains(q.JSON, "Bash, perhaps with extra permissions") {
				w.Errorf("the question is %s", q.JSON)
			}
			w.AwaitFile("ephemeral")
		})
	}, agenttest.Codex)
}

// R2563
func TestCodexNamesAnotherFolder(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write(".codex/config.toml", "sandbox_mode = \"read-only\"\n"+w.Read(".codex/config.toml"))
		inEachCodexChannel(w, func(win *agenttest.Window, s agenttest.Session) {
			const patch = "apply_patch <<'EOF'\n*** Begin Patch\n*** Add File: notes\n+text\n*** End Patch\nEOF"
			win.Play(
				escalated("touch notes", arguments{"workdir": w.Path("blog")}),
				scriptmodel.Use("exec_command", arguments{"cmd": patch, "workdir": w.Path("wiki")}),
			)
			for _, folder := range []string{" in ~/blog", " in ~/wiki"} {
				q := s.Answer("--option", "deny")
				if prompt, _ := q.Data["prompt"].(string); !strings.Contains(prompt, folder) {
					w.Errorf("the prompt lacks %q: %s", folder, prompt)
				}
			}
		})
	}, agenttest.Codex)
}

// R1422, R2563
func TestClaudeCodeSaysWhereACommandRuns(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write("shop/src/main.c", "")
		w.Install(agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop")
		win.Play(scriptmodel.Shell("cd src"), scriptmodel.Use("Bash", arguments{"command": "rm main.c", "dangerouslyDisableSandbox": true}))
		q := w.NextSession().Answer("--option", "deny")
		if q.Data["prompt"] != "Permission requested: Bash outside the sandbox — rm main.c in ~/shop/src" {
			w.Errorf("the question is %s", q.JSON)
		}
	}, agenttest.ClaudeCode)
}
