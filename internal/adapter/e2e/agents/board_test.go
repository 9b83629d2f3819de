package agents

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

const (
	// markup must stay text wherever the board shows it.
	markup = "<img src=x onerror=alert(1)><script>alert(2)</script>"

	likeQuestions = 20

	cartFile = "func Total(cart Cart) Cents {\n\tsum := cart.Sum()\n\treturn sum\n}\n"
	wikiPlan = `# Move search to SQLite

Search reads **every page** on each query. An index makes it one lookup.

## Steps
1. Add the table ` + "`pages_fts`" + `.
2. Update it whenever a page is saved.
3. Index the existing pages once.

` + "```sql\nCREATE VIRTUAL TABLE pages_fts\n  USING fts5(title, body);\n```" + `

## Risks
- The database grows by about a third.
`
	shopReply = "The total now includes tax, and the commit is tagged v1.4.0.\n\nShall I write the release notes too?"
)

// R1310, R1313, R1314, R2845: "sluice up" is the only command of Sluice that the user
// runs. The tools work here, and testdata/day.mjs answers them on a phone. With
// SLUICE_PICTURES, it writes the README's pictures to that directory.
func TestWorkingDayOnTheBoard(t *testing.T) {
	nodetest.Chromium(t)
	modules := nodetest.BrowserDriver.Modules(t) // npm has no network in the World
	agenttest.Run(t, func(w *agenttest.World) {
		offerCodexPatches(w)
		w.Write("shop/cart.go", cartFile)
		w.Shell("git -C shop -c user.name=alice -c user.email=alice@example.com commit -q --allow-empty -m start")
		edit := func(old, text string) scriptmodel.Step {
			return scriptmodel.Use("Edit", map[string]string{"file_path": w.Path("shop/cart.go"), "old_string": old, "new_string": text})
		}
		afternoon := []scriptmodel.Step{edit("func Total", "// "+markup+"\nfunc Total"), scriptmodel.Shell("./notes '" + markup + "'")}
		for i := range likeQuestions {
			afternoon = append(afternoon, scriptmodel.Shell(fmt.Sprintf("touch ~/note-%d", i+1)))
		}
		afternoon = append(afternoon, scriptmodel.Step{Text: strings.Repeat("One more note is written. ", 40) + markup + " Anything else?"})

		const shared = "../../../../aep/e2e/board/testdata/"
		phone := nodetest.Run(w.T, modules, map[string]any{
			"devtools": nodetest.OpenBrowser(w.T), "relay": agenttest.RelayURL, "address": signUp(w), "pictures": os.Getenv("SLUICE_PICTURES"),
			"markup": markup, "likeQuestions": likeQuestions, "instruction": "Yes, please: " + w.Model.Script(afternoon...),
		}, "day.mjs", "picture.mjs", shared+"tab.mjs", shared+"setup.mjs")
		await := func(done string) {
			w.Helper()
			line := "busy"
			for line == "busy" {
				phone.Next(&line)
			}
			if line != done {
				w.Fatalf("before %q: %s", done, line)
			}
		}

		shop := w.Window(agenttest.ClaudeCode, "shop")
		shop.Type("/rename Add tax to the checkout")
		shop.Play(scriptmodel.Use("Read", map[string]string{"file_path": w.Path("shop/cart.go")}),
			edit(cartFile, strings.Replace(cartFile, "return sum", "return sum + Tax(sum)", 1)).After("`Total` leaves out the tax.\nThis also changes **open carts**."),
			explained("git status --short", "List the changes"),
			explained("git tag -f v1.4.0-rc", "Tag the candidate"), explained("git tag -f v1.4.0", "Tag the release"),
			scriptmodel.Step{Text: shopReply})
		blog := w.Window(agenttest.Codex, "blog")
		blog.Type("/rename Fix the dates in the feed")
		blog.Play(
			scriptmodel.Use("exec_command", map[string]string{
				"cmd": "git switch -c fix-feed", "sandbox_permissions": "require_escalated", "justification": "Start a branch for the fix",
			}).After("The dates lack a time zone. I will fix that on a branch."),
			scriptmodel.Shell("cat feed.xml"),
			scriptmodel.Use("apply_patch", "*** Begin Patch\n*** Add File: feed.xml\n+<updated>12:00Z</updated>\n*** End Patch\n").After("The feed is missing. "+markup),
			scriptmodel.Use("apply_patch", "*** Begin Patch\n*** Add File: "+w.Path("blog/.git/notes")+"\n+"+markup+"\n*** End Patch\n"),
			scriptmodel.Step{Status: 400, Text: "Your credit balance is too low."})
		await("a command and an edit")

		wiki := w.Window(agenttest.ClaudeCode, "wiki", "--permission-mode", "plan")
		wiki.Type("/rename Speed up the search")
		// The prompt's first words name the plan's file, where the model must not find the script's name.
		wiki.Type("Plan how to make the search of this wiki faster, and ask before you drop anything: " + w.Model.Script(
			writePlan(wikiPlan), scriptmodel.Use("ExitPlanMode", struct{}{}),
			writePlan("# "+markup+"\n- `"+markup+"`\n- [link](javascript:alert(3))\n"), scriptmodel.Use("ExitPlanMode", struct{}{}),
			scriptmodel.Use("AskUserQuestion", map[string]any{"questions": []any{map[string]any{
				"question": "What becomes of the old index?", "header": "Old index", "multiSelect": false,
				"options": []map[string]string{{"label": "Drop", "description": "Drops the table"}, {"label": "Keep", "description": markup}},
			}}}), scriptmodel.Think()))
		await("a plan, a form and two ended runs")

		blog.Type("/rename " + markup)
		blog.Play(scriptmodel.Step{Status: 400, Text: markup})
		await("the whole day")

		for file, want := range map[string]string{"shop/cart.go": "Tax(sum", "blog/.git/HEAD": "fix-feed", "blog/feed.xml": "12:00Z", "shop/.git/refs/tags/v1.4.0": ""} {
			if !strings.Contains(w.Read(file), want) {
				w.Errorf("%s lacks the allowed change", file)
			}
		}
		if w.Exists("blog/.git/notes") {
			w.Error("the denied patch was applied")
		}
		if notes := strings.Fields(w.Shell("ls note-*")); len(notes) != likeQuestions {
			w.Errorf("the allowed commands made only %v", notes)
		}
		for _, answer := range []string{`=\"Keep`, "Name the risks"} {
			if !w.Model.Saw(answer) {
				w.Errorf("the model did not get the answer %s", answer)
			}
		}
	}, agenttest.ClaudeCode, agenttest.Codex)
}

// signUp runs "sluice up" in place of the World's relay, takes its suggestions
// (R2140), and returns the address that it opens.
func signUp(w *agenttest.World) string {
	w.Relay.Kill()
	w.Write("browser", "echo $1 >~/opening && mv ~/opening ~/opened")
	w.Env = append(w.Env, "BROWSER=sh "+w.Path("browser"))
	up := w.Terminal("up")
	for _, reply := range [][2]string{{"Claude Code", "y"}, {"Codex", "y"}, {"Gemini CLI", "n"}, {"Qwen Code", "n"}} {
		up.AwaitText("Install the adapter for " + reply[0])
		up.Press(reply[1], "Enter")
	}
	for _, question := range []string{"Send prompts, replies", "Allow Say"} {
		up.AwaitText(question)
		up.Press("Enter")
	}
	w.AwaitFile("opened")
	w.Token = strings.TrimSpace(w.Read(".local/state/sluice/up/token")) // for the report of a failure
	return strings.TrimSpace(w.Read("opened"))
}

// explained runs a command in Claude Code, which gives a reason for it.
func explained(command, reason string) scriptmodel.Step {
	return scriptmodel.Use("Bash", map[string]string{"command": command, "description": reason})
}

// writePlan writes the file that Claude Code has named for its plan.
func writePlan(text string) scriptmodel.Step {
	return scriptmodel.Step{From: func(request string) scriptmodel.Step {
		return scriptmodel.Use("Write", map[string]string{"file_path": planFile.FindString(request), "content": text})
	}}
}
