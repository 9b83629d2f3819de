package agents

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// fleet holds the state that "sluice sessions" should show for each session.
type fleet struct {
	*agenttest.World
	states map[string]string
}

// expect notes a session's new state, and waits until the list is right about all
// sessions. It logs how long that took.
func (f fleet) expect(what string, s agenttest.Session, state string) {
	f.Helper()
	f.states[s.ID] = state
	start, shown := time.Now(), map[string]string{}
	// Codex's daemon keeps the session of a killed window for a minute.
	right := poll.Within(2*poll.Patience, func() bool {
		time.Sleep(200 * time.Millisecond) // leaves the processor to the agents
		for _, line := range f.Sessions() {
			shown[line.Name] = line.State
		}
		return maps.Equal(shown, f.states)
	})
	if !right {
		f.Fatalf("%s: the states are %v, want %v", what, shown, f.states)
	}
	f.Logf("%s: %s after %.1f s", what, state, time.Since(start).Seconds())
}

// join returns the next session, which must name its project.
func (f fleet) join(project string) agenttest.Session {
	f.Helper()
	s := f.NextSession()
	if line := s.Summary().JSON; !strings.Contains(line, `"sluiceproject":"`+project+`"`) {
		f.Errorf("the session does not name the project %s: %s", project, line)
	}
	return s
}

// TestFiveSessionsInThreeProjects uses the default settings.
func TestFiveSessionsInThreeProjects(t *testing.T) {
	const secret, content = "planted4Secret9", "planted file content"
	claude, codex := agenttest.ClaudeCode, agenttest.Codex
	agenttest.Run(t, func(w *agenttest.World) {
		f := fleet{w, map[string]string{}}
		w.Install(claude)
		w.Install(codex)
		w.Write("blog/draft", content)

		asking := w.Window(claude, "shop")
		asking.Play(scriptmodel.Ask("touch ~/asked; DB_PASS=" + secret + " mysql -p" + secret))
		asker := f.join("shop")
		f.expect("Claude Code asks", asker, "waiting")

		thought := make(chan struct{})
		write := scriptmodel.Use("Write", map[string]any{"file_path": w.Path("blog/copy"), "content": content})
		write.Hold = thought
		working := w.Window(claude, "blog", "--allowedTools", "Write")
		work := working.Play(scriptmodel.Shell("cat draft"), write)
		worker := f.join("blog")
		w.Await("the second turn", func() bool { return w.Model.Turns(work) == 2 })
		f.expect("Claude Code works", worker, "active")

		failing := w.Window(claude, "wiki")
		failing.Play(scriptmodel.Fail())
		failer := f.join("wiki")
		f.expect("Claude Code fails", failer, "idle")
		failer.AwaitEvent("run.failed")
		failing.Play(scriptmodel.Think())
		f.expect("Claude Code works again", failer, "active")
		failing.Press("Escape")
		f.expect("Claude Code is interrupted", failer, "idle")
		failing.Play(scriptmodel.Use("Write", map[string]any{"file_path": w.Path("wiki/page"), "content": content}))
		f.expect("Claude Code asks to write", failer, "waiting")
		failing.Kill()
		f.expect("Claude Code is killed", failer, "ended")

		pushing := w.Window(codex, "wiki")
		pushing.Play(scriptmodel.Ask("MYSQL_PWD=" + secret + " git push"))
		pusher := f.join("wiki")
		f.expect("Codex asks", pusher, "waiting")
		pushing.Press("Escape")
		f.expect("Codex is interrupted", pusher, "idle")

		batch := w.Headless(codex, "shop", w.Model.Script(scriptmodel.Shell("cat ../blog/draft"), scriptmodel.Think()))
		batcher := f.join("shop")
		batcher.AwaitEvent("tool.completed")
		f.expect("codex exec works", batcher, "active")

		// The command fails, because "codex exec" cannot be stopped.
		out, _ := w.TrySluice("control", "cancel", "--filter", "{}", "--yes", "--json")
		results := map[string]string{}
		for line := range strings.Lines(out) {
			var report struct{ Session, Result string }
			if json.Unmarshal([]byte(line), &report) == nil {
				results[report.Session] = report.Result
			}
		}
		if want := map[string]string{asker.ID: "accepted", worker.ID: "accepted", pusher.ID: "skipped", batcher.ID: "skipped"}; !maps.Equal(results, want) {
			w.Fatalf("the results of cancel are %v, want %v:\n%s", results, want, out)
		}
		close(thought) // the worker stops at its next hook
		f.states[asker.ID] = "idle"
		f.expect("both runs of Claude Code are cancelled", worker, "idle")
		asker.AwaitEvent("run.cancelled")
		worker.AwaitEvent("run.cancelled")

		batch.Kill()
		f.expect("codex exec is killed", batcher, "ended")

		// The daemon goes on with the turn of a killed window.
		pushing.Play(scriptmodel.Ask("git push"))
		f.expect("Codex asks again", pusher, "waiting")
		pushing.Kill()
		pusher.Answer("--option", "deny")
		pusher.AwaitEvent("run.finished")
		f.expect("the turn of Codex's killed window is over", pusher, "ended")

		if w.Exists("asked") || w.Exists("blog/copy") || w.Model.Turns(work) != 2 {
			w.Error("a cancelled run went on")
		}
		if !w.Model.Saw(content) {
			w.Error("no agent read the planted file")
		}
		for _, e := range w.Events() {
			if strings.Contains(e.JSON, secret) || strings.Contains(e.JSON, content) {
				w.Errorf("planted text reached the relay: %s", e.JSON)
			}
		}
	}, claude, codex)
}
