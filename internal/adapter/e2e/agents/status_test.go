package agents

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

const (
	claudeDialog = "Do you want to proceed"
	codexDialog  = "Would you like to run"
	hereHint     = "sluice adapter here"
)

// awaitHeldQuestion waits for a question that a command can answer.
func awaitHeldQuestion(w *agenttest.World, s agenttest.Session) agenttest.Event {
	w.Helper()
	q := s.AwaitQuestion()
	if fmt.Sprint(q.Data["respond_via"]) != "[control]" {
		w.Fatalf("no hook waits for %s", q.JSON)
	}
	return q
}

// awaitAskedAgain waits until a question that only the window can answer has
// replaced the first.
func awaitAskedAgain(w *agenttest.World, s agenttest.Session, first agenttest.Event) {
	w.Helper()
	s.AwaitEvent("attention.timeout")
	if q := s.AwaitQuestion(); q.Cause != first.ID || fmt.Sprint(q.Data["respond_via"]) != "[oob]" || s.Summary().State != "waiting" {
		w.Fatalf("after the timeout of %s, the session is %s", first.ID, s.Summary().JSON)
	}
}

func awaitKilled(w *agenttest.World, s agenttest.Session) {
	w.Helper()
	if e := s.AwaitEvent("session.ended"); e.Data["reason"] != "killed" {
		w.Errorf("the session ends with %s", e.JSON)
	}
}

// checkAnswerInClaudeWindow says Yes to a long command in a window that has had
// no prompt, and then presses Esc.
func checkAnswerInClaudeWindow(w *agenttest.World, win *agenttest.Window) (agenttest.Session, agenttest.Event) {
	win.Play(scriptmodel.Ask("touch ~/started; tail -f ~/started"))
	s := w.NextSession()
	q := awaitHeldQuestion(w, s)
	win.AwaitText(claudeDialog)
	win.Press("Enter")
	w.AwaitFile("started")
	if out, err := w.TrySluice("control", "respond", "--session", s.ID, "--attention", q.ID, "--option", "deny"); err == nil {
		w.Errorf("a denial after the Yes: %s", out)
	}
	s.AwaitState("active")
	win.Press("Escape")
	s.AwaitEvent("run.cancelled")
	return s, q
}

func TestClaudeCodeStatus(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop")
		s, q := checkAnswerInClaudeWindow(w, win)
		if left := untilExpiry(w, q); left < 11*60 {
			w.Errorf("the main dialog waits only %d minutes", left)
		}
		w.Step("a dismissed dialog", func() {
			win.Play(scriptmodel.Ask("touch ~/dismissed"))
			win.AwaitText(claudeDialog)
			win.Press("Escape")
			s.AwaitEvent("run.cancelled")
			s.AwaitState("idle")
		})
		w.Step("a subagent's dialog follows its hook", func() {
			task := w.Model.Script(scriptmodel.Ask("touch ~/child; tail -f ~/child"))
			win.Play(scriptmodel.Use("Agent", map[string]any{"description": "Help", "prompt": task, "subagent_type": "general-purpose"}))
			q := awaitHeldQuestion(w, s)
			if left := untilExpiry(w, q); left > 1 || win.Shows(claudeDialog) {
				w.Errorf("the hook waits %d minutes, or the dialog shows", left)
			}
			w.Sluice("adapter", "here")
			awaitAskedAgain(w, s, q)
			win.AwaitText(claudeDialog)
			win.Press("Enter")
			w.Await("the end of the question", func() bool { return len(s.Summary().Questions) == 0 })
		})
		win.Kill()
		awaitKilled(w, s)
	}, agenttest.ClaudeCode)
}

// The HTTP hooks of the release have no Interrupt, and no process ID.
func TestClaudeCodeStatusWithReleasedHooks(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		installAsReleased(w, agenttest.ClaudeCode)
		win := w.Window(agenttest.ClaudeCode, "shop")
		s, q := checkAnswerInClaudeWindow(w, win)
		if left := untilExpiry(w, q); left > 1 {
			w.Errorf("the hook waits %d minutes", left)
		}
		win.Kill()
		awaitKilled(w, s)
	}, agenttest.ClaudeCode)
}

func TestHookHidesTheDialog(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		dialog := map[string]string{"codex": codexDialog, "qwen-code": "Allow execution"}[tool.Name]
		w.Install(tool)
		w.Sluice("adapter", "away")
		outsideDaemon := map[string][]string{"codex": {"-c", "model_reasoning_effort=low"}}[tool.Name]
		win := w.Window(tool, "shop", outsideDaemon...)
		prompt := win.Play(scriptmodel.Ask("touch ~/first"))
		s := w.NextSession()
		q := awaitHeldQuestion(w, s)
		want := 1 // Qwen Code gives up by itself, and shows no status message
		if tool.Name == agenttest.Codex.Name {
			want = 9
			win.AwaitText(hereHint)
		}
		if left := untilExpiry(w, q); left != want || win.Shows(dialog) {
			w.Errorf("the hook waits %d minutes, or the dialog shows", left)
		}
		w.Sluice("adapter", "here")
		win.AwaitText(dialog)
		awaitAskedAgain(w, s, q)
		win.Press("Enter")
		win.AwaitFinished(prompt)
		s.AwaitState("idle")

		win.Play(scriptmodel.Ask("touch ~/second"))
		win.AwaitText(dialog)
		s.AwaitState("waiting")
		win.Press("Escape")
		s.AwaitState("idle")

		// This is Codex, or the child of Qwen Code's launcher.
		w.Shell(`kill -9 $(grep -o '"pid":[0-9]*' ` + agenttest.StateDir + "/" + tool.Name + `.sessions.json | cut -d: -f2)`)
		awaitKilled(w, s)
	}, agenttest.Codex, agenttest.QwenCode)
}

func TestHeadlessRunsWaitOnlyIfAsked(t *testing.T) {
	agenttest.RunEach(t, func(w *agenttest.World, tool agenttest.Tool) {
		w.Install(tool)
		if tool.Name == agenttest.Codex.Name {
			w.TrustCodexHooks()
		}
		start := func() (*agenttest.Process, agenttest.Session) {
			return w.Headless(tool, "blog", w.Model.Script(scriptmodel.Ask("touch ~/headless"))), w.NextSession()
		}
		run, s := start()
		if q := s.AwaitEvent("attention.requested"); !strings.Contains(q.JSON, `["oob"]`) {
			w.Errorf("the hook waits for %s", q.JSON)
		}
		run.AwaitExit()
		if e := s.AwaitEvent("session.ended"); e.Data["reason"] != "normal" {
			w.Errorf("the session ends with %s", e.JSON)
		}

		w.Install(tool, "--headless-wait")
		run, s = start()
		awaitHeldQuestion(w, s)
		run.Kill()
		awaitKilled(w, s)
	}, agenttest.ClaudeCode, agenttest.Codex)
}

// untilExpiry returns the minutes that remain of a question's wait, rounded up.
func untilExpiry(w *agenttest.World, q agenttest.Event) int {
	w.Helper()
	expires, err := time.Parse(time.RFC3339, fmt.Sprint(q.Data["expires_at"]))
	if err != nil {
		w.Fatal(err)
	}
	return int(math.Ceil(time.Until(expires).Minutes()))
}
