package agents

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// R2845, R2846, R2848, R2849, R2850
func TestWordsAndOutcomes(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		const warning, last = "This resets the fixtures.\n\nIt needs DB_PASS=§\nand deletes files.", "Done.\nAnything else?"
		w.Install(tool, "--capture", "redacted")
		win := w.Window(tool, "shop")
		win.Play(scriptmodel.Ask("touch ~/reset").After(strings.Replace(warning, "§", "hunter2hunter2", 1)),
			scriptmodel.Shell("ls missing"), scriptmodel.Ask("touch ~/denied"), scriptmodel.Step{Text: last})
		s := w.NextSession()
		s.AwaitEvent(aep.TypeReplied) // while the question is open
		if q := s.Answer("--option", "allow"); strings.Contains(q.JSON, "fixtures") {
			w.Errorf("the question has the message: %s", q.JSON)
		}
		s.Answer("--option", "deny")
		s.AwaitEvent("run.finished")

		w.Step("a failing command", func() {
			ends := s.Events("tool.completed", "tool.failed", "tool.denied")
			if len(ends) != 2 || ends[0].Type != "tool.completed" || ends[0].Data["status"] != nil {
				w.Fatalf("the calls ended with %v", ends)
			}
			if end := ends[1]; end.Type != "tool.failed" && end.Data["exit_code"] != 2.0 {
				w.Errorf("the failing command ended with %s", end.JSON)
			}
		})
		w.Step("a denial in the window", func() {
			win.Play(scriptmodel.Ask("touch ~/refused"))
			q := s.AwaitQuestion()
			win.AwaitText(permissionDialog)
			win.Press("Escape")
			w.Await("the denial", func() bool {
				return slices.ContainsFunc(s.Events("attention.answered"), func(e agenttest.Event) bool {
					return e.Subject == q.ID && strings.Contains(e.JSON, `{"option":"deny"},"via":"oob"`)
				})
			})
			if answers := s.Events("attention.answered"); len(answers) != 3 {
				w.Errorf("the answers are %v", answers)
			}
		})
		w.Step("each message once", func() {
			var got []any
			for _, e := range s.Events(aep.TypeReplied, "run.finished", "x.claude-code.session.message_display") {
				got = append(got, e.Data["text"])
			}
			if want := []any{strings.Replace(warning, "§", "[REDACTED:secret]", 1), last, nil}; !slices.Equal(got, want) {
				w.Errorf("the agent said %q, want %q", got, want)
			}
		})
		w.Step("a denial without a window", func() {
			w.Headless(tool, "blog", w.Model.Script(scriptmodel.Ask("touch ~/headless").After("Trying."))).AwaitExit()
			headless := w.NextSession()
			headless.AwaitEvent("tool.denied")
			if said := headless.AwaitEvent(aep.TypeReplied); said.Data["text"] != "Trying." {
				w.Errorf("the first message is %s", said.JSON)
			}
		})
	}, agenttest.ClaudeCode, agenttest.Codex)
}

// R1450, R2851, R2853
func TestSubagentsQuestionOutlastsARestartAndStopDoesNotHang(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.ClaudeCode, "--question-timeout", "5m")
		win := w.Window(agenttest.ClaudeCode, "shop")
		task := w.Model.Script(scriptmodel.Ask("touch ~/first"), scriptmodel.Ask("touch ~/second"), scriptmodel.Shell("ls"))
		win.Play(scriptmodel.Use("Agent", map[string]any{"description": "Touch", "subagent_type": "general-purpose", "prompt": task}))
		s := w.NextSession()
		if q := s.AwaitQuestion(); q.Data["away_ms"] != 540000.0 {
			w.Errorf("the question is %s", q.JSON)
		}
		w.Relay.Kill()
		w.StartRelay()
		s.Answer("--option", "allow")
		w.AwaitFile("first")

		s.AwaitQuestion()
		w.Sluice("adapter", "here")
		s.AwaitEvent("attention.timeout")
		win.AwaitText(permissionDialog)
		control(w, s, "cancel", "--wait")
		if stopped := s.AwaitEvent("progress.status"); stopped.Data["dialog"] != true {
			w.Errorf("the outcome of the cancel is %s", stopped.JSON)
		}
		win.Press("Enter")
		s.AwaitEvent("run.cancelled")
	}, agenttest.ClaudeCode)
}
