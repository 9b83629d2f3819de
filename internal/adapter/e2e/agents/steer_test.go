package agents

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

func TestSteering(t *testing.T) {
	for _, tool := range []agenttest.Tool{agenttest.ClaudeCode, agenttest.Codex} {
		t.Run(tool.Name, func(t *testing.T) {
			agenttest.Run(t, func(w *agenttest.World) {
				w.Install(tool, "--allow-say")
				win := w.Window(tool, "shop")
				s := checkPauseAndSay(w, win)
				checkEscapeAndIdle(w, win, s)
				if tool.Name == agenttest.ClaudeCode.Name {
					checkCancel(w, win, s)
					if p := w.Headless(tool, "blog", w.Model.Script()); p.AwaitExit() != 0 {
						w.Errorf("the headless run failed: %s", p.Output())
					}
				}
				checkAdapterStop(w, win, s)
			}, tool)
		})
	}
}

func control(w *agenttest.World, s agenttest.Session, command string, args ...string) {
	w.Helper()
	w.Sluice(append([]string{"control", command, "--session", s.ID}, args...)...)
}

// held returns a step that the model gives only once it is let go.
func held(step scriptmodel.Step) (_ scriptmodel.Step, letGo func()) {
	hold := make(chan struct{})
	step.Hold = hold
	return step, func() { close(hold) }
}

func checkPauseAndSay(w *agenttest.World, win *agenttest.Window) agenttest.Session {
	step, letGo := held(scriptmodel.Shell("ls"))
	prompt := win.Play(step)
	s := w.NextSession()
	control(w, s, "pause")
	letGo()
	w.Await("the pause", func() bool { return strings.Contains(w.Sluice("sessions"), " paused ") })
	win.AwaitText("session is paused")
	control(w, s, "say", "Mind the tests")
	if len(s.Events("tool.completed")) > 0 {
		w.Error("a call ran during the pause")
	}
	control(w, s, "resume")
	win.AwaitFinished(prompt)
	s.AwaitEvent("run.finished")
	if s.AwaitEvent("x.sluice.instruction.delivered").Subject != "context" || !w.Model.Saw("Mind the tests") {
		w.Error("the working agent did not get the text")
	}
	return s
}

func checkEscapeAndIdle(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	step, letGo := held(scriptmodel.Shell("ls -l"))
	win.Play(step)
	control(w, s, "pause")
	letGo()
	w.Await("a held call", func() bool { return len(s.Events("tool.requested")) == 2 })
	win.Press("Escape")
	s.AwaitEvent("run.cancelled")

	// After Esc, Codex takes the text only with the next prompt.
	control(w, s, "say", "Mind the docs")
	if s.Summary().Agent == agenttest.ClaudeCode.Name {
		s.AwaitEvent("run.finished")
	}
	step, letGo = held(scriptmodel.Step{Text: "Done"})
	prompt := win.Play(scriptmodel.Shell("ls -d ."), step)
	w.Await("the last turn", func() bool { return w.Model.Turns(prompt) == 2 })
	// The agent goes on without waiting for the call's event to reach the relay.
	w.Await("the call's event", func() bool { return len(s.Events("tool.completed")) >= 2 })
	if len(s.Events("tool.completed")) != 2 || !w.Model.Saw("Mind the docs") {
		w.Error("after Esc, the held call ran, the next did not, or the text is lost")
	}

	late, idle := w.Model.Script(), w.Model.Script()
	control(w, s, "say", late)
	letGo()
	win.AwaitFinished(late)
	s.AwaitEvent("run.finished")
	s.AwaitEvent("run.finished")
	control(w, s, "say", "--wait", idle)
	win.AwaitFinished(idle)
	s.AwaitEvent("run.finished")
}

func checkAdapterStop(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	requested := len(s.Events("tool.requested"))
	step, letGo := held(scriptmodel.Shell("ls -1"))
	win.Play(step)
	control(w, s, "pause")
	letGo()
	w.Await("a held call", func() bool { return len(s.Events("tool.requested")) > requested })
	w.Shell("sluice adapter stop")
	if s.Summary().Agent == agenttest.ClaudeCode.Name {
		w.Await("the cancel", func() bool { return s.Summary().State == "idle" })
	} else {
		w.Await("the denial", func() bool { return w.Model.Saw("paused through Sluice") })
	}
}

func checkCancel(w *agenttest.World, win *agenttest.Window, s agenttest.Session) {
	step, letGo := held(scriptmodel.Step{Calls: []scriptmodel.Call{{Command: "ls"}, {Command: "ls -a"}}})
	completed := len(s.Events("tool.completed")) // only the subagent's start adds one
	working := win.Play(step)
	control(w, s, "cancel")
	letGo()
	s.AwaitEvent("run.cancelled")
	win.AwaitText("Cancelled through Sluice")

	asking := win.Play(scriptmodel.Ask("touch ~/cancelled"))
	s.AwaitQuestion()
	control(w, s, "cancel")
	s.AwaitEvent("run.cancelled")
	s.AwaitState("idle")

	step, letGo = held(scriptmodel.Shell("ls"))
	background := w.Model.Script(step)
	win.AwaitFinished(win.Play(scriptmodel.Use("Agent", map[string]any{"description": "Helper", "prompt": background, "subagent_type": "general-purpose"})))
	s.AwaitEvent("run.finished")
	control(w, s, "cancel")
	letGo()
	s.AwaitEvent("delegation.subagent.stopped")
	win.AwaitText("stopped by hook")

	prompt := w.Model.Script()
	control(w, s, "say", prompt)
	win.AwaitFinished(prompt)
	win.AwaitText("Stop hook feedback")
	if w.Model.Turns(background) != 1 || w.Model.Turns(working) != 1 || w.Model.Turns(asking) != 1 || len(s.Events("tool.completed")) != completed+1 || w.Exists("cancelled") {
		w.Error("a cancelled run went on")
	}
}
