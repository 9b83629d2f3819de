package agents

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// installAsReleased writes the files that "install" of the release 54ad843 wrote.
func installAsReleased(w *agenttest.World, tool agenttest.Tool) {
	const key = "HOOKKEYOFTHERELEASE234567A"
	w.Write(agenttest.StateDir+"/settings.json", fmt.Sprintf(`{"url": %q, "token": %q, "listen": "127.0.0.1:8790", "hook_key": %q,
		"capture": "metadata", "attention_capture": "redacted", "question_timeout": "1m"}`, agenttest.RelayURL, agenttest.Token, key))

	program := strings.TrimSpace(w.Shell("command -v sluice"))
	command := fmt.Sprintf(`"type": "command", "command": "%s adapter hook %s --state-dir %s"`, program, tool.Name, w.Path(agenttest.StateDir))
	names := "SessionEnd UserPromptSubmit Stop PreToolUse PostToolUse PermissionRequest SubagentStart SubagentStop PostCompact "
	file, handler := ".codex/hooks.json", command
	if tool.Name == agenttest.ClaudeCode.Name {
		file = ".claude/settings.json"
		handler = `"type": "http", "url": "http://127.0.0.1:8790/hooks/claude-code?via=sluice", "headers": {"Authorization": "Bearer ` + key + `"}`
		names += "StopFailure PostToolUseFailure PermissionDenied Elicitation ElicitationResult Notification TaskCreated TaskCompleted TeammateIdle"
	} else {
		names += "Interrupt"
	}
	const entry = `%q: [{"hooks": [{%s, "timeout": %d}]}]`
	entries := []string{fmt.Sprintf(entry, "SessionStart", command, 10)}
	for name := range strings.FieldsSeq(names) {
		seconds := 3
		if name == "PermissionRequest" || name == "Elicitation" {
			seconds = 600
		}
		entries = append(entries, fmt.Sprintf(entry, name, handler, seconds))
	}
	w.Write(file, `{"hooks": {`+strings.Join(entries, ",\n")+"}}\n")
}

func TestReleasedHooksKeepWorking(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		installAsReleased(w, tool)
		win := w.Window(tool, "shop")
		checkAnswers(w, win)
		if win.Shows(`(?i)hook (error|failed)`) {
			w.Error("the tool reports a failed hook")
		}

		if out, err := w.TrySluice("control", "pause", "--session", w.Sessions()[0].Name); err == nil || !strings.Contains(out, "adapter.log") {
			w.Errorf("hooks that may wait only 3 s did not refuse a pause: %s", out)
		}

		// A headless run still waits for its answer.
		run := w.Headless(tool, "blog", w.Model.Script(scriptmodel.Ask("touch ~/headless")))
		s := w.NextSession()
		s.Answer("--option", "allow")
		w.AwaitFile("headless")
		s.AwaitState("ended")
		if code := run.AwaitExit(); code != 0 {
			w.Errorf("the headless run exited with %d", code)
		}
		for _, e := range w.Events() {
			if strings.Contains(e.JSON, `"sluiceproject"`) || strings.Contains(e.JSON, `"sluiceperson"`) {
				w.Fatalf("an old installation names the project or the person: %s", e.JSON)
			}
		}

		if tool.Name == agenttest.ClaudeCode.Name { // HTTP hooks do not start the adapter
			w.Sluice("adapter", "stop")
			win.AwaitFinished(win.Play())
			win.AwaitText("hook failed")
		}
	}, agenttest.ClaudeCode, agenttest.Codex)
}
