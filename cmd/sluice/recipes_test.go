package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestRecipes runs the code of docs/frameworks.md, as it is written there, with the real frameworks.
func TestRecipes(t *testing.T) {
	if !slow.On() {
		t.Skip("slow: run make test-recipes")
	}
	f := func(heading, name string, test func(*recipeWorld)) {
		t.Run(heading+"/"+name, func(t *testing.T) {
			if heading == "Plain Python" && exec.Command("python3", "-c", "import websockets.asyncio").Run() != nil {
				t.Skip("this test needs Python with websockets: run make test-recipes")
			}
			test(newRecipeWorld(t, heading))
		})
	}
	for _, heading := range []string{"OpenAI Agents SDK", "LangGraph"} {
		f(heading, "woken by answers", recipeIsWokenByAnswers)
		f(heading, "woken twice", recipeIsWokenTwice)
		f(heading, "killed", recipeIsKilledAtEveryStep)
		f(heading, "failed payment", recipeRetriesAFailedPayment)
		f(heading, "dead questions", recipeEndsAtDeadQuestions)
		f(heading, "stopped", recipeStopsWhileTheModelThinks)
	}
	f("Claude Agent SDK", "answered", claudeRecipeObeysAnswers)
	f("Claude Agent SDK", "stopped", recipeStopsWhileTheModelThinks)
	f("Plain Python", "answered", pythonRecipeObeysAnswers)
	f("Plain Python", "stopped", pythonRecipeStops)
}

const badEnds = `select(.type == "run.cancelled" or .type == "run.failed") | .type + " by " + .sluiceby`

func recipeIsWokenByAnswers(w *recipeWorld) {
	prompt := w.refunds(900, 20)
	create := manual.ExampleUnder(w.T, recipesPage, "The worker", "sh").Text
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

func recipeIsKilledAtEveryStep(w *recipeWorld) {
	prompt := w.refunds(900)
	// Each wake-up comes twice, and is repeated until a worker survives it.
	wake := func(phase int, want string) {
		w.T.Helper()
		worker := fmt.Sprintf("KILL=killed/%d %s job %s", phase, probed, prompt)
		for range 50 {
			out := w.RunScript(fmt.Sprintf("(%[1]s || test $? = 137) & (%[1]s || test $? = 137); wait $!", worker))
			if strings.Contains(out, "job: ") {
				w.want(worker, want)
				return
			}
		}
		w.T.Fatal("no worker survives")
	}
	wake(1, "job: pending")
	w.answer("ada", `--values '{"euros":800}'`)
	wake(2, "job: pending")
	w.wantPayments("")
	w.answer("bob", "--option allow")
	wake(3, "job: "+scriptmodel.Finished(prompt))

	w.wantPayments("A1 800")
	w.want("sluice approvals --json | jq -r .state", "taken\ntaken")
	save := "saved"
	if w.has("graph.db") {
		save = "checkpoint 1"
	}
	for _, point := range []string{"1/%s " + save, "1/%s first question", "2/%s first question", "2/%s second question", "3/%s second question", "3/%s payments", "3/%s outcome"} {
		for _, when := range []string{"before", "after"} {
			if name := fmt.Sprintf(point, when); !w.has("killed/" + name) {
				w.T.Errorf("no worker was killed at %s", name)
			}
		}
	}
	w.T.Log("kills and tries to pay:", strings.Fields(w.RunScript("find killed -type f | wc -l; wc -l <tried")))
}

func recipeRetriesAFailedPayment(w *recipeWorld) {
	prompt := w.refunds(120)
	w.want("node worker.mjs job "+prompt, "job: pending")
	w.answer("ada", `--values '{"euros":120}'`)
	w.RunScript("! FAIL=1 " + probed + "job")
	w.Await("the bank does not answer", w.Last)
	w.StartScript("node wake.mjs", "job: "+scriptmodel.Finished(prompt))
	w.wantPayments("A1 120")
}

func recipeEndsAtDeadQuestions(w *recipeWorld) {
	prompt := w.refunds(120)
	w.want("node worker.mjs stopped "+prompt, "stopped: pending")
	w.stop(w.asking() + " --scope session")
	w.want("node worker.mjs stopped", "stopped: stopped")

	w.want("node worker.mjs reworded "+prompt, "reworded: pending")
	w.answer("ada", `--values '{"euros":120}'`)
	w.want("sed -i.old 's/Refund up to/Pay back/' shop.mjs; node worker.mjs reworded", "reworded: differs")

	w.want("node worker.mjs revoked "+prompt, "revoked: pending")
	w.answer("ada", `--values '{"euros":120}'`)
	w.Serve("sed -i.old /ada/d access.toml; unset AEP_TOKEN; SLUICE_HISTORY=64MiB exec sluice serve --surfaces aep --access access.toml")
	w.want("node worker.mjs revoked", "revoked: void")

	w.want(`node -e 'import("./jobs.mjs").then(({ unfinished }) => console.log(unfinished()))'`, "[]")
	w.wantPayments("")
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

func pythonRecipeObeysAnswers(w *recipeWorld) {
	prompt := w.refunds(120, 20)
	out := w.StartScript("python3 agent.py job "+prompt+" && echo exited", "")
	w.answer("ada", "--option allow")
	w.answer("ada", "--option deny --text 'too late'")
	w.Await("exited", out)
	if !w.model.Saw("Paid.") || !w.model.Saw("Denied by ada. too late") {
		w.T.Error("the model was not told both results")
	}
	const requested, completed = "tool.requested refund", "tool.completed refund"
	w.wantShown("job", "A refund is due.", requested, completed, requested, completed, scriptmodel.Finished(prompt))
	w.wantPricedTotals("job")
}

func pythonRecipeStops(w *recipeWorld) {
	release := make(chan struct{})
	out := w.stopWhileThinking("python3 agent.py", release)
	close(release) // Python waits for the request's thread before it exits
	w.Await("SluiceError\nexited", out)
	w.wantShown("job")
}
