package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestRecipes runs the JavaScript files of docs/examples/worker, with the real frameworks.
func TestRecipes(t *testing.T) {
	if !slow.On() {
		t.Skip("slow: run make test-recipes")
	}
	f := func(framework, name string, test func(*recipeWorld)) {
		t.Run(cmp.Or(framework, "core")+"/"+name, func(t *testing.T) { test(newRecipeWorld(t, framework)) })
	}
	f("", "failed payment", recipeRetriesAFailedPaymentForADay)
	f("", "dead questions", recipeAsksAgainOrEndsAtDeadQuestions)
	f("", "second refund", recipeShowsWhatTheJobHasPaid)
	f("", "ended", recipeEndsWithoutAnOpenQuestion)
	f("", "fleets", recipeKeepsAJobInItsFleet)
	f("", "sweep", recipeSweepsOnlyWhatCanGoOn)
	f("", "killed run", recipeEndsAKilledWorkersRun)
	for _, framework := range []string{"openai", "langgraph"} {
		f(framework, "woken by answers", recipeIsWokenByAnswers)
		f(framework, "woken twice", recipeIsWokenTwice)
		f(framework, "every mishap", recipePaysOnceThroughEveryMishap)
		f(framework, "misfit calls", recipeReportsMisfitCallsUpToItsLimit)
		f(framework, "stopped", recipeStopsWhileTheModelThinks)
	}
	f("openai", "inner agents", openAIRecipeTellsInnerAgentsApart)
	f("openai", "inner failure", openAIRecipeRetriesAnInnerAgent)
	f("claude", "answered", claudeRecipeObeysAnswers)
	f("claude", "question", claudeRecipeAsksForText)
	f("claude", "subagent", claudeRecipeCountsASubagentOnce)
	f("claude", "limit", claudeRecipeEndsAtItsLimit)
	f("claude", "stopped", recipeStopsWhileTheModelThinks)
}

func TestTheRecipesPageQuotesItsFiles(t *testing.T) {
	quotations := 0
	for _, e := range manual.Examples(manual.Page(t, recipesPage)) {
		name, ok := strings.CutPrefix(e.Argument, "quoted from ")
		if !ok {
			continue
		}
		quotations++
		file := strings.Join(strings.Fields(manual.Page(t, "examples/worker/"+name)), " ")
		for paragraph := range strings.SplitSeq(e.Text, "\n\n") {
			if !strings.Contains(file, strings.Join(strings.Fields(paragraph), " ")) {
				t.Errorf("%s lacks this code of line %d:\n%s", name, e.Line, paragraph)
			}
		}
	}
	if quotations == 0 {
		t.Error("the page quotes nothing")
	}
}

const badEnds = `select(.type == "run.cancelled" or .type == "run.failed") | .type + " by " + .sluiceby`

func recipeIsWokenByAnswers(w *recipeWorld) {
	prompt := w.refunds(900, 20)
	create := manual.ExampleUnder(w.T, recipesPage, "Create a job", "sh").Text
	waker := w.StartScript("node wake.mjs", "")
	w.want(strings.Replace(create, "Refund 120 euros", prompt, 1), "ticket-9: pending")
	w.answer("ada", `--values '{"euros":800}'`)
	second := w.asking()
	w.RunScript("! AEP_TOKEN=ada sluice control respond --yes --option allow --session " + second)
	w.RunScript("AEP_TOKEN=bob sluice control respond --yes --option allow --session " + second)
	w.answer("bob", "--option deny --text 'too late'")
	w.Await("ticket-9: "+scriptmodel.Finished(prompt), waker)

	w.wantPayments("A1 800")
	if !w.model.Saw("Paid 800 euros on invoice A1.") || !w.model.Saw("Denied by bob. too late") {
		w.T.Error("the model was not told both results")
	}
	w.want("node worker.mjs ticket-9", "ticket-9: "+scriptmodel.Finished(prompt)) // waits until the last worker has published all
	w.wantShown("ticket-9", "A refund is due.", "tool.requested refund", "tool.completed refund", scriptmodel.Finished(prompt))
	w.wantPricedTotals("ticket-9")

	w.RunScript(`node -e 'import("@sluice-relay/client").then(({ connect }) => {
		const sluice = connect();
		sluice.session("other").emit("session.started");
		return sluice.close();
	})'`)
	w.want(manual.ExampleUnder(w.T, recipesPage, "Find a session", "sh").Text, "ticket-9\nticket-9")
}

func recipeIsWokenTwice(w *recipeWorld) {
	prompt := w.refunds(120)
	w.want("node worker.mjs job "+prompt, "job: pending")
	w.answer("ada", `--values '{"euros":80}'`)
	done := "job: " + scriptmodel.Finished(prompt)
	w.want(probed+"job & "+probed+"job; wait", done+"\n"+done)
	w.want("cat tried", "payment")
	w.wantPayments("A1 80")
	w.wantPricedTotals("job")
}

// Two approvers, a kill after every step, a deploy, a model that keeps failing, and a payment service that forgets.
func recipePaysOnceThroughEveryMishap(w *recipeWorld) {
	var isDown atomic.Bool
	prompt := w.model.Script(refundOf(900.004), scriptmodel.Step{From: func(string) scriptmodel.Step {
		if isDown.Load() {
			return scriptmodel.Fail()
		}
		return scriptmodel.Step{Text: "Done."}
	}})
	// Each wake-up comes twice, and is repeated until a worker survives it.
	wake := func(phase int, want string) {
		w.T.Helper()
		worker := fmt.Sprintf("KILL=killed/%d %s job %s", phase, probed, prompt)
		for range 30 {
			if strings.Contains(w.RunScript(fmt.Sprintf("%[1]s & %[1]s || true; wait", worker)), want) {
				return
			}
		}
		w.T.Fatalf("no worker has printed %q:\n%s", want, w.Read(w.Last))
	}
	wake(1, "job: pending")
	w.edit("shop.mjs", "Refund up to", "Pay back")
	w.answer("ada", `--values '{"euros":800.004}'`)
	wake(2, "job: pending")
	w.edit("shop.mjs", "Do you agree?", "Is that right?")
	w.edit("shop.mjs", `"ada", "bob"`, `"carol"`)
	w.want("node worker.mjs job", "job: pending")
	w.wantPayments("")
	w.RunScript("! AEP_TOKEN=bob sluice control respond --yes --option allow --session job")
	w.answer("carol", "--option allow")

	isDown.Store(true)
	wake(3, scriptmodel.Failure)
	for range 2 {
		w.passADay()
		w.RunScript("! node worker.mjs job")
		w.Await(scriptmodel.Failure, w.Last)
	}
	isDown.Store(false)
	wake(4, "job: Done.")

	w.wantPayments("A1 800")
	w.wantQuestions(`\(.state) \(.by): \(.prompt)`,
		"taken ada: Refund up to 900 euros on invoice A1?", "taken carol: ada has allowed 800 euros on invoice A1. Do you agree?")
	const answered = "prompt answer prompt answer"
	for _, point := range []string{
		"1/save 0 prompt", "1/first question", "2/first question", "2/save 0 prompt answer", "2/second question", "3/second question", "3/payment",
		"3/save 0 " + answered + ` isPaid":false`, "3/save 0 " + answered + ` isPaid":true`, "4/save 0 " + answered + ` isPaid":true outcome`,
	} {
		if !w.has("killed/" + point) {
			w.T.Errorf("no worker was killed after %s", point)
		}
	}
}

func refundOf(euros float64) scriptmodel.Step {
	return scriptmodel.Use("refund", map[string]any{"invoice": "A1", "euros": euros})
}

func recipeRetriesAFailedPaymentForADay(w *recipeWorld) {
	fail := func(job, euros string) {
		w.want("node worker.mjs "+job+" "+euros, job+": pending")
		w.answer("ada", `--values '{"euros":`+euros+`}'`)
		w.RunScript("! FAIL=1 " + probed + job)
		w.Await("the bank does not answer", w.Last)
	}
	fail("soon", "120")
	w.want("node worker.mjs soon", "soon: Paid 120 euros on invoice A1.")
	w.wantPayments("A1 120")

	fail("late", "30")
	w.passADay()
	w.StartScript("node wake.mjs", "late: failed: ...check by hand\nlate: check the payment blue/late/call by hand\nswept")
	w.wantPayments("A1 120\nA1 30")
	w.wantRow("late", "idle failed")
}

// wantRow checks a session's state, and how its last run has ended.
func (w *recipeWorld) wantRow(session, want string) {
	w.T.Helper()
	w.want(`sluice sessions --since 1h --json | jq -r 'select(.session == "`+session+`") | "\(.state) \(.last_run.outcome)"'`, want)
}

func recipeAsksAgainOrEndsAtDeadQuestions(w *recipeWorld) {
	w.want("node worker.mjs stopped 120", "stopped: pending")
	w.stop(w.asking() + " --scope session")
	w.want("node worker.mjs stopped", "stopped: stopped")

	w.want("node worker.mjs unsaved 120", "unsaved: pending")
	w.answer("ada", `--values '{"euros":120}'`)
	w.RunScript("! DIE='first question' " + probed + "unsaved")
	w.edit("shop.mjs", `"ada", `, "")
	w.want("node worker.mjs unsaved", "unsaved: pending")
	w.wantPayments("")
	w.answer("bob", `--values '{"euros":100}'`)
	w.want("node worker.mjs unsaved", "unsaved: Paid 100 euros on invoice A1.")

	w.want("node worker.mjs restored 20", "restored: pending")
	w.asking()
	w.Serve("sluice history backup backup.db; sluice history restore backup.db; " + recipesServe)
	w.want("node worker.mjs restored", "restored: pending")
	w.answer("bob", `--values '{"euros":20}'`)
	w.want("node worker.mjs restored", "restored: Paid 20 euros on invoice A1.")

	w.wantQuestions(`\(.session) \(.key) \(.state)`,
		"restored call void", "restored call#2 taken", "stopped call withdrawn", "unsaved call taken", "unsaved call#2 taken")
	if got := w.sql("bank.db", "SELECT idempotency_key FROM payments ORDER BY 1"); got != "blue/restored/call\nblue/unsaved/call" {
		w.T.Errorf("the payments' keys are:\n%s", got)
	}

	w.edit("once.mjs", "wait: false", "timeout: 1")
	w.want("node worker.mjs late 20", "late: expired")
}

func recipeShowsWhatTheJobHasPaid(w *recipeWorld) {
	w.Save("agent.mjs", `import { refund } from "./shop.mjs";
		export async function advance(work) {
			for (const [index, invoice] of ["A1", "A2", "A1"].entries()) await refund(work, "call" + index, { invoice, euros: 120 });
		}`)
	for range 2 {
		w.want("node worker.mjs job refunds", "job: pending")
		w.answer("ada", `--values '{"euros":80}'`)
	}
	w.want("node worker.mjs job", "job: pending")
	w.wantQuestions(`\(.key) \(.prompt)`, "call0 Refund up to 120 euros on invoice A1?", "call1 Refund up to 120 euros on invoice A2?",
		"call2 Refund up to 120 euros on invoice A1? This job has already paid 80 euros on it.")
}

func recipeEndsWithoutAnOpenQuestion(w *recipeWorld) {
	w.want("node worker.mjs job 120", "job: pending")
	w.Save("agent.mjs", `export function advance() { throw new Error("broken"); }`)
	w.edit("worker.mjs", "maxFailures = 100", "maxFailures = 2")
	w.RunScript("! node worker.mjs job")
	w.RunScript("! DIE='save 0 prompt outcome' " + probed + "job")
	w.wantQuestions(`\(.state)`, "open")
	w.StartScript("node wake.mjs", "job: failed: broken")
	w.wantQuestions(`\(.state)`, "withdrawn")
}

func recipeKeepsAJobInItsFleet(w *recipeWorld) {
	const green = "AEP_TOKEN=$GREEN "
	w.want("node worker.mjs job 120", "job: pending")
	w.RunScript("! " + green + "node worker.mjs job")
	w.Await("the fleet green has no job job", w.Last)
	w.StartScript(green+"node wake.mjs", "swept the fleet green")
	w.want(green+"sluice approvals --json 2>/dev/null", "")

	w.want(green+"node worker.mjs job 30", "job: pending")
	w.want(green+"sluice approvals --json | jq -r .prompt", "Refund up to 30 euros on invoice A1?")
	w.Serve("export AEP_TOKEN_FILE=etc/sluice/tokens; " + recipesServe)
	w.RunScript("! AEP_TOKEN=$(tail -n 1 etc/sluice/tokens) node worker.mjs job")
	w.Await("exactly one fleet", w.Last)
}

func recipeSweepsOnlyWhatCanGoOn(w *recipeWorld) {
	sweep := func(want string) {
		w.T.Helper()
		stop := w.Start(manual.Example{Language: "sh", Text: "node wake.mjs", Argument: "swept"})
		stop()
		if got := strings.TrimSpace(w.Read(w.Last)); got != want+"swept the fleet blue" {
			w.T.Errorf("wake.mjs printed:\n%s\nwant first:\n%s", got, want)
		}
	}
	w.want("node worker.mjs waiting 120", "waiting: pending")
	w.RunScript("! DIE='save 0 prompt' " + probed + "unasked 20")
	sweep("unasked: pending\n")
	sweep("")
	w.edit("shop.mjs", `"you", "ada"`, `"carol", "you"`)
	sweep("waiting: pending\nunasked: pending\n")
	w.wantQuestions(`\(.from | sort | join(" "))`, "bob carol you", "bob carol you")
	sweep("")
}

func recipeEndsAKilledWorkersRun(w *recipeWorld) {
	w.Save("agent.mjs", `export const advance = () => new Promise(() => setInterval(() => {}, 1000));`)
	kill := w.Start(manual.Example{Language: "sh", Text: "node worker.mjs job 120"})
	w.StartScript("sluice tail --since all --session job", "run.started")
	kill()
	w.Save("agent.mjs", `export function advance() { throw new Error("broken"); }`)
	w.RunScript("! node worker.mjs job")
	w.wantRow("job", "idle failed")
}

func recipeReportsMisfitCallsUpToItsLimit(w *recipeWorld) {
	prompt := w.model.Script(refundOf(0.5), scriptmodel.Use("refund", map[string]any{"invoice": 7}))
	w.want("node worker.mjs misfit "+prompt, "misfit: "+scriptmodel.Finished(prompt))

	w.RunScript("node worker.mjs endless " + w.model.Script(slices.Repeat([]scriptmodel.Step{refundOf(0.5)}, 30)...))
	w.Await("endless: failed: ", w.Last)
	w.wantRow("endless", "idle failed")
	w.wantQuestions(`\(.key)`)
}

func openAIRecipeTellsInnerAgentsApart(w *recipeWorld) {
	w.edit("openai.mjs", "tools: [refundTool]",
		`tools: ["one", "two"].map((name) => new Agent({ name, model, tools: [refundTool] }).asTool({ toolName: name, toolDescription: name, onStream() {} }))`) // the scripted model only streams
	delegate := func(name string) scriptmodel.Call {
		return scriptmodel.Call{Name: name, Input: map[string]any{"input": w.model.Script(refundOf(120))}}
	}
	prompt := w.model.Script(scriptmodel.Step{Calls: []scriptmodel.Call{delegate("one"), delegate("two")}})
	worker := "OPENAI_BASE_URL=$OPENAI_BASE_URL" + oneCallID + " node worker.mjs job " + prompt
	w.want(worker, "job: pending")
	w.answer("ada", `--values '{"euros":80}'`)
	w.want(worker, "job: pending")
	w.answer("ada", "--option deny --text twice")
	w.want(worker, "job: "+scriptmodel.Finished(prompt))
	w.wantQuestions(`\(.key) \(.state)`, "1/0/call_1 taken", "1/1/call_1 denied")
	w.wantPayments("A1 80")
	if !w.model.Saw("Paid 80 euros") || !w.model.Saw("Denied by ada. twice") {
		w.T.Error("the model was not told both results")
	}
	w.wantPricedTotals("job")
}

func openAIRecipeRetriesAnInnerAgent(w *recipeWorld) {
	w.edit("openai.mjs", "tools: [refundTool]",
		`tools: [new Agent({ name: "clerk", model, tools: [refundTool] }).asTool({ toolName: "clerk", toolDescription: "Refunds.", onStream() {} })]`)
	w.retriesAClerkThatFailsAfterPaying("node worker.mjs")
}

// Only the inner agent's model fails, so the outer one could hear of it and go on.
func (w *recipeWorld) retriesAClerkThatFailsAfterPaying(worker string) {
	var isUp atomic.Bool
	inner := w.model.Script(refundOf(120), scriptmodel.Step{From: func(string) scriptmodel.Step {
		if isUp.Load() {
			return scriptmodel.Step{Text: "It is paid."}
		}
		return scriptmodel.Fail()
	}})
	prompt := w.model.Script(scriptmodel.Use("clerk", map[string]any{"input": inner}))
	w.want(worker+" job "+prompt, "job: pending")
	w.answer("ada", `--values '{"euros":80}'`)
	if out := w.RunScript(worker + " job || echo status $?"); !strings.Contains(out, scriptmodel.Failure) || !strings.Contains(out, "status 1") {
		w.T.Fatalf("the worker has not failed with its inner agent:\n%s", out)
	}
	isUp.Store(true)
	w.want(worker+" job", "job: "+scriptmodel.Finished(prompt))
	w.wantPayments("A1 80")
	if w.model.Saw("An error occurred while running the tool") {
		w.T.Error("the outer model has heard of the failure")
	}
}

// stopWhileThinking starts a command with a prompt that the model holds until release is
// closed, and stops its session "job". It returns the file with the command's output.
func (w *recipeWorld) stopWhileThinking(command string, release <-chan struct{}) string {
	step := scriptmodel.Use("refund", map[string]any{"invoice": "A1", "euros": 1})
	step.Hold = release
	prompt := w.model.Script(step)
	out := w.StartScript(command+" job "+prompt+" || true; echo exited", "")
	w.StartScript("sluice tail --since all --session job", "run.started")
	events := w.Last
	poll.Until(w.T, "the model's turn", func() bool { return w.model.Turns(prompt) > 0 })
	w.stop("job")
	w.Await("run.cancelled", events)
	w.wantEvents("job", badEnds, "run.cancelled by bob")
	return out
}

func recipeStopsWhileTheModelThinks(w *recipeWorld) {
	w.Await("job: stopped\nexited", w.stopWhileThinking("node worker.mjs", w.T.Context().Done()))
}

func claudeRecipeObeysAnswers(w *recipeWorld) {
	w.Save(".claude/settings.json", `{"permissions": {"allow": ["Bash(touch:*)"]}}`)
	prompt := w.model.Script(scriptmodel.Ask("touch allowed").After("I need two files."), scriptmodel.Ask("touch denied"))
	out := w.StartScript("node worker.mjs job "+prompt+" && echo exited", "")
	w.answer("ada", "--option allow")
	w.answer("ada", "--option deny --text 'not on a Friday'")
	w.Await("job: "+scriptmodel.Finished(prompt)+"\nexited", out)
	if !w.has("allowed") || w.has("denied") || !w.model.Saw("not on a Friday") {
		w.T.Error("the agent has not followed the answers")
	}
	w.wantShown("job", "I need two files.", "tool.requested Bash", "tool.completed Bash", "tool.requested Bash", "tool.failed Bash", scriptmodel.Finished(prompt))
	w.wantTotals("job")

	out = w.StartScript("node worker.mjs asking "+w.model.Script(scriptmodel.Ask("touch stopped"))+" && echo exited", "")
	w.stop(w.asking())
	w.Await("asking: stopped\nexited", out)
	if w.has("stopped") {
		w.T.Error("the tool has run after Stop")
	}
}

func claudeRecipeAsksForText(w *recipeWorld) {
	options := []map[string]any{{"label": "A1", "description": "The first"}, {"label": "A2", "description": "The second"}}
	question := map[string]any{"question": "Which invoice?", "header": "Invoice", "options": options, "multiSelect": false}
	prompt := w.model.Script(scriptmodel.Use("AskUserQuestion", map[string]any{"questions": []any{question}}))
	out := w.StartScript("node worker.mjs job "+prompt+" && echo exited", "")
	w.answer("ada", "--text 'the one from March'")
	w.Await("exited", out)
	w.wantEvents("job", `select(.type == "attention.requested").data.prompt`, "Which invoice? (A1, A2)")
	if !w.model.Saw("the one from March") {
		w.T.Error("the model was not told the answer")
	}
}

// A subagent that ends after the first result brings a second one.
func claudeRecipeCountsASubagentOnce(w *recipeWorld) {
	release := make(chan struct{})
	inner := w.model.Script(scriptmodel.Step{Text: "Three invoices.", Hold: release})
	prompt := w.model.Script(scriptmodel.Use("Agent", map[string]any{"description": "Count", "prompt": inner, "subagent_type": "general-purpose"}))
	out := w.StartScript("node worker.mjs job "+prompt+" && echo exited", "")
	w.StartScript("sluice tail --since all --json --session job", scriptmodel.Finished(prompt))
	close(release)
	w.Await("exited", out)
	w.wantTotals("job")
}

func claudeRecipeEndsAtItsLimit(w *recipeWorld) {
	w.edit("claude.mjs", "settingSources: [],", "settingSources: [], maxTurns: 1,")
	prompt := w.model.Script(scriptmodel.Shell("pwd"), scriptmodel.Shell("pwd"))
	w.want("node worker.mjs job "+prompt, "job: failed: the agent has reached a limit: error_max_turns")
	w.wantTotals("job")
	w.RunScript("! node worker.mjs down " + w.model.Script(scriptmodel.Fail()))
}
