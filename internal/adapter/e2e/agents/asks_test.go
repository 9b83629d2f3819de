package agents

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

var planFile = regexp.MustCompile(`/[\w./-]+/plans/[\w-]+\.md`)

// R2111, R2114, R2116, R2117, R2118, R2121
func TestClaudeCodeTakesWhatItsDialogsOffer(t *testing.T) {
	agenttest.Run(t, func(w *agenttest.World) {
		server, err := filepath.Abs("testdata/form-server.mjs")
		if err != nil {
			w.Fatal(err)
		}
		w.Install(agenttest.ClaudeCode, "--capture", "redacted", "--allow-say")
		win := w.Window(agenttest.ClaudeCode, "shop",
			"--mcp-config", fmt.Sprintf(`{"mcpServers":{"forms":{"command":"node","args":[%q]}}}`, server))
		first := win.Play(scriptmodel.Shell("git tag -f v1"), scriptmodel.Shell("git tag -f v2"))
		s := w.NextSession()
		answer := func(option, shown string) {
			w.Helper()
			if q := s.Answer("--option", option); !strings.Contains(q.JSON, shown) {
				w.Errorf("the question lacks %s: %s", shown, q.JSON)
			}
		}
		awaitData := func(eventType, member, text string) {
			w.Helper()
			w.Await(eventType+" with "+text, func() bool {
				return slices.ContainsFunc(s.Events(eventType), func(e agenttest.Event) bool { return e.Data[member] == text })
			})
		}
		write := func(path string) scriptmodel.Step {
			return scriptmodel.Use("Write", map[string]string{"file_path": path, "content": "one\ntwo\n"})
		}

		w.Step("a rule for the session", func() {
			answer("allow-session", "Allow `git tag *` for this session")
			win.AwaitFinished(first)
			if w.Exists("shop/.claude/settings.local.json") {
				w.Error("the rule was saved")
			}
		})
		w.Step("declined forms", func() {
			prompt := win.Play(scriptmodel.Use("AskUserQuestion", whichStore), scriptmodel.Use("mcp__forms__ship", struct{}{}))
			answer("decline", "Redis — A server")
			answer("allow-session", `the tool \"ship\" of the MCP server \"forms\"`)
			answer("decline", "Which region?")
			win.AwaitFinished(prompt)
			if !w.Model.Saw("declined to answer") || !w.Model.Saw("Shipped to undefined") {
				w.Error("the model did not learn of both refusals")
			}
		})
		w.Step("accept edits", func() {
			prompt := win.Play(write(w.Path("shop/a.txt")), write(w.Path("shop/b.txt")))
			answer("allow-edits", `@@ the whole file @@\n+one\n+two`)
			win.AwaitFinished(prompt)
			w.AwaitFile("shop/b.txt")
		})
		w.Step("accept edits with a plan", func() {
			s.AwaitState("idle")
			win.Press("BTab")
			win.AwaitText("plan mode on")
			// The plan's file is named after this prompt. A script's name in it would select that script.
			runs := len(s.Events("run.finished"))
			win.Type("make a plan")
			w.Await("the run's end", func() bool { return len(s.Events("run.finished")) > runs })
			var file string
			for _, r := range w.Model.Requests() {
				file = cmp.Or(planFile.FindString(r.Body), file)
			}
			prompt := win.Play(write(file), scriptmodel.Use("ExitPlanMode", struct{}{}), write(w.Path("shop/c.txt")))
			answer("allow-edits", `"format":"markdown"`)
			win.AwaitFinished(prompt)
			w.AwaitFile("shop/c.txt")
		})
		w.Step("a Say's own words", func() {
			const words = "Is a < b && \"c\" > d?\n\nSay so."
			s.AwaitState("idle")
			control(w, s, "say", words)
			awaitData("run.started", "prompt", words)
			s.AwaitState("idle")
		})
		w.Step("titles", func() {
			awaitData(aep.TypeTitled, "title", first)
			win.Type("/rename Checkout work")
			win.AwaitText("(?i)renamed")
			awaitData(aep.TypeTitled, "title", "Checkout work")
			if titles := s.Events(aep.TypeTitled); len(titles) != 2 {
				w.Errorf("the titles are %v", titles)
			}
		})
	}, agenttest.ClaudeCode)
}
