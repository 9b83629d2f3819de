package agents

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

func spawn(prompt string) scriptmodel.Step {
	return scriptmodel.Step{Calls: []scriptmodel.Call{{Name: "spawn_agent", Namespace: "multi_agent_v1", Input: map[string]any{"message": prompt}}}}
}

// offerCodexPatches gives Codex its tool apply_patch.
func offerCodexPatches(w *agenttest.World) {
	// Only a known model has apply_patch. The notice keeps Codex from offering a newer one.
	const model = `model = "gpt-5.5"` + "\n" + `notice.model_migrations = {"gpt-5.5" = "gpt-6-sol"}`
	w.Write(".codex/config.toml", strings.Replace(w.Read(".codex/config.toml"), `model = "scripted"`, model, 1))
}

// R2070 to R2077
func TestCodexThroughItsDaemon(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		offerCodexPatches(w)
		w.Install(agenttest.Codex, "--capture", "redacted", "--allow-say")
		win := w.Window(agenttest.Codex, "shop")
		win.AwaitFinished(win.Play())
		s := w.NextSession()
		s.AwaitEvent("run.finished")

		w.Step("status and title", func() {
			w.Await("the daemon in the status", func() bool {
				return strings.Contains(w.Sluice("adapter", "status"), "through the daemon: "+s.ID)
			})
			win.Type("/rename Checkout page")
			w.Await("the title", func() bool {
				titles := s.Events(aep.TypeTitled)
				return len(titles) > 0 && titles[len(titles)-1].Data["title"] == "Checkout page"
			})
		})
		w.Step("remote answers while the dialog shows", func() {
			prompt := win.Play(scriptmodel.Ask(`touch ~/"it's allowed"`), scriptmodel.Ask("touch ~/denied"))
			win.AwaitText(codexDialog)
			q := s.Answer("--option", "allow")
			if text, _ := q.Data["prompt"].(string); !strings.Contains(text, `Bash — touch ~/"it's allowed" (`) || q.Cause != s.Events("tool.requested")[0].ID {
				w.Errorf("the question is %s", q.JSON)
			}
			w.AwaitFile("it's allowed")
			s.Answer("--text", "Use a branch")
			s.AwaitEvent("run.finished")
			if w.Exists("denied") || !w.Model.Saw("Use a branch") || len(s.Events("attention.requested")) != 2 || w.Model.Turns(prompt) < 3 {
				w.Error("the denied call ran, its text is lost, or a question was asked twice")
			}
		})
		w.Step("an answer in the window closes the question at once", func() {
			win.Play(scriptmodel.Ask("touch ~/local; until [ -e ~/go ]; do sleep 0.1; done"))
			s.AwaitQuestion()
			win.AwaitText(codexDialog)
			win.Press("y")
			s.AwaitState("active")
			w.Write("go", "")
			s.AwaitEvent("run.finished")
		})
		w.Step("a patch, after a restart of the adapter too", func() {
			win.Play(
				scriptmodel.Use("apply_patch", "*** Begin Patch\n*** Add File: "+w.Path("shop/.git/notes")+"\n+text\n*** End Patch\n"),
				scriptmodel.Ask("touch ~/restarted"),
			)
			if q := s.Answer("--option", "allow"); !strings.Contains(q.JSON, `Add File: ~/shop/.git/notes\n+text`) { // R2114
				w.Errorf("the question is %s", q.JSON)
			}
			w.AwaitFile("shop/.git/notes")
			before := s.AwaitQuestion()
			w.KillAdapter()
			w.StartSluice("adapter")
			w.Await("the question again", func() bool {
				q := s.AwaitQuestion()
				return q.ID != before.ID && strings.Contains(q.JSON, "touch ~/restarted")
			})
			s.Answer("--option", "allow")
			w.AwaitFile("restarted")
			s.AwaitEvent("run.finished")
		})
		w.Step("a subagent's question", func() {
			win.AwaitFinished(win.Play(spawn(w.Model.Script(scriptmodel.Ask("touch ~/child")))))
			win.AwaitText(codexDialog) // if it came later, it would take the next prompt's keys
			s.Answer("--option", "allow")
			w.AwaitFile("child")
			s.AwaitEvent("delegation.subagent.stopped")
			s.AwaitState("idle")
			if win.Shows(codexDialog) { // Codex leaves it there, and drops the second answer
				win.Press("y")
			}
		})
		w.Step("a cancel stops subagents too", func() {
			step, letGo := held(scriptmodel.Shell("touch late"))
			child := w.Model.Script(step)
			win.Play(spawn(child), scriptmodel.Ask("touch ~/cancelled"))
			s.AwaitQuestion()
			w.Await("the subagent's turn", func() bool { return w.Model.Turns(child) == 1 })
			control(w, s, "cancel", "--wait")
			if end := s.AwaitEvent("run.cancelled"); end.Data["by"] != "control" {
				w.Errorf("the run ended with %s", end.JSON)
			}
			s.AwaitEvent("delegation.subagent.stopped")
			s.AwaitState("idle")
			letGo()
			win.AwaitFinished(win.Play())
			if w.Exists("cancelled") || w.Exists("shop/late") || w.Model.Turns(child) != 1 {
				w.Error("cancelled work went on")
			}
		})
		w.Step("a failure without telemetry", func() {
			win.Play(scriptmodel.Fail())
			if end := s.AwaitEvent("run.failed"); !strings.Contains(end.JSON, scriptmodel.Failure) {
				w.Errorf("the run ended with %s", end.JSON)
			}
		})
		w.Step("a window outside the daemon falls back to hooks", func() {
			outside := w.Window(agenttest.Codex, "blog", "-c", "model_reasoning_effort=low")
			outside.Play(scriptmodel.Ask("touch ~/outside"))
			other := w.NextSession()
			other.AwaitQuestion()
			if out, err := w.TrySluice("control", "cancel", "--session", other.ID); err == nil || !strings.Contains(out, "outside Codex's daemon") {
				w.Errorf("cancel: %v: %s", err, out)
			}
			if status := w.Sluice("adapter", "status"); !strings.Contains(status, "through hooks only: "+other.ID) {
				w.Errorf("the status is:\n%s", status)
			}
			other.Answer("--option", "allow")
			w.AwaitFile("outside")
		})
		if slow.On() { // Codex waits a minute
			win.Close()
			time.Sleep(30 * time.Second)
			s.AwaitState("ended")
		}
	}, agenttest.Codex)
}

// R2897
func TestCodexRunEndsWithoutItsStopHook(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex)
		// Codex ignores a hook that it does not know.
		w.Write(".codex/hooks.json", strings.Replace(w.Read(".codex/hooks.json"), `"Stop"`, `"Lost"`, 1))
		if strings.Contains(w.Read(".codex/hooks.json"), `"Stop"`) {
			w.Fatal("the hook is still installed")
		}
		w.Window(agenttest.Codex, "shop").Play()
		s := w.NextSession()
		s.AwaitEvent("run.finished")
		s.AwaitState("idle")
	}, agenttest.Codex)
}

// R2078
func TestCodexReviewsItself(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Write(".codex/config.toml", "approvals_reviewer = \"auto_review\"\n"+w.Read(".codex/config.toml"))
		w.Install(agenttest.Codex)
		w.Sluice("adapter", "away") // a held hook would outlast the test
		for _, args := range [][]string{nil, {"-c", "model_reasoning_effort=low"}} {
			win := w.Window(agenttest.Codex, "shop", args...)
			win.Play(scriptmodel.Ask("touch ~/reviewed"))
			s := w.NextSession()
			s.AwaitEvent("run.finished")
			if questions := s.Events("attention.requested"); len(questions) > 0 {
				w.Errorf("with %q, a person was asked: %s", args, questions[0].JSON)
			}
		}
	}, agenttest.Codex)
}
