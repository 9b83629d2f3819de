package agents

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// R2898, R2899
func TestCodexReviewsCode(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		w.Install(agenttest.Codex, "--telemetry", "--capture", "redacted")
		win := w.Window(agenttest.Codex, "shop")
		finishes := func(s agenttest.Session, prompt string) {
			w.Helper()
			end := s.AwaitEvent("run.finished")
			if !strings.Contains(end.JSON, scriptmodel.Finished(prompt)) {
				w.Errorf("the run ended with %s", end.JSON)
			}
			w.Await("the usage of each request", func() bool { return len(s.Events(aep.TypeUsage)) == w.Model.Turns(prompt) })
			if used := s.Events(aep.TypeUsage)[0]; used.Run != end.Run {
				w.Errorf("the usage is %s", used.JSON)
			}
		}
		think := func() {
			prompt := w.Model.Script(scriptmodel.Think())
			win.Type("/review " + prompt)
			w.Await("the review's request", func() bool { return w.Model.Turns(prompt) > 0 })
		}

		prompt := w.Model.Script(scriptmodel.Shell("ls"))
		win.Type("/review " + prompt)
		s := w.NextSession()
		finishes(s, prompt)
		s.AwaitState("idle")

		w.Step("Esc", func() {
			think()
			win.Press("Escape")
			s.AwaitEvent("run.cancelled")
			win.AwaitText("Review was interrupted")
		})
		w.Step("a cancel", func() {
			think()
			control(w, s, "cancel", "--wait")
			if end := s.AwaitEvent("run.cancelled"); end.Data["by"] != "control" {
				w.Errorf("the run ended with %s", end.JSON)
			}
		})
		w.Step("a failure", func() {
			win.Type("/review " + w.Model.Script(scriptmodel.Fail()))
			if end := s.AwaitEvent("run.failed"); !strings.Contains(end.JSON, scriptmodel.Failure) {
				w.Errorf("the run ended with %s", end.JSON)
			}
			if runs, errors := s.Events("run.started"), s.Events("error.raised"); len(runs) != 4 || len(errors) > 0 {
				w.Errorf("%d runs for 4 reviews, and the errors %v", len(runs), errors)
			}
		})
		w.Step("without a window", func() {
			prompt := w.Model.Script()
			w.Headless(agenttest.Codex, "shop", "review", prompt).AwaitExit()
			headless := w.NextSession()
			finishes(headless, prompt)
			headless.AwaitState("ended")
		})
	}, agenttest.Codex)
}
