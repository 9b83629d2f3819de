package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestRecipesInPython runs docs/examples/worker/*.py with the real OpenAI Agents SDK.
func TestRecipesInPython(t *testing.T) {
	if !slow.On() {
		t.Skip("slow: run make test-recipes")
	}
	if exec.Command("python3", "-c", "import agents, websockets.asyncio").Run() != nil {
		t.Skip("this test needs Python with openai-agents and websockets: run make test-recipes")
	}
	f := func(name string, test func(*pythonWorld)) {
		t.Run(name, func(t *testing.T) { test(newPythonWorld(t)) })
	}
	f("every trouble", (*pythonWorld).paysOnceThroughEveryTrouble)
	f("unconfirmed payment", (*pythonWorld).retriesAPaymentOnlyWhileItsKeyIsKnown)
	f("woken by answers", (*pythonWorld).isWokenByAnswers)
	f("next key", (*pythonWorld).asksAgainForALeaversUnsavedAllow)
	f("inner agents", (*pythonWorld).keepsInnerAgentsApart)
	f("inner failure", (*pythonWorld).retriesAnInnerAgent)
	f("dead questions", (*pythonWorld).asksAgainOrEndsAtDeadQuestions)
	f("endings", (*pythonWorld).endsWhatNoRetryMends)
	f("another fleet", (*pythonWorld).staysInItsFleet)
}

// pythonWorld has a model that gives all calls of refund one ID, and fails while isDown.
type pythonWorld struct {
	*recipeWorld
	isDown atomic.Bool
}

func newPythonWorld(t *testing.T) *pythonWorld {
	w := &pythonWorld{recipeWorld: newRecipeWorld(t, "")}
	api := httptest.NewServer(http.HandlerFunc(w.serveModel))
	t.Cleanup(api.Close)
	w.Env = append(w.Env, "OPENAI_BASE_URL="+api.URL)
	w.Save("probe.py", pythonProbe)
	return w
}

var completedResponse = regexp.MustCompile(`data: \{"response":(.*),"type":"response.completed"\}`)

// serveModel answers with the last event of the model's stream, because the recipe asks for no stream.
func (w *pythonWorld) serveModel(out http.ResponseWriter, r *http.Request) {
	stream := httptest.NewRecorder()
	if !w.isDown.Load() {
		w.model.ServeHTTP(oneCallIDWriter{stream}, r)
	}
	found := completedResponse.FindSubmatch(stream.Body.Bytes())
	if found == nil {
		http.Error(out, scriptmodel.Failure, http.StatusBadRequest)
		return
	}
	out.Header().Set("Content-Type", "application/json")
	// The SDK requires annotations, which the real API always sends.
	response := strings.ReplaceAll(string(found[1]), `"type":"output_text"`, `"type":"output_text","annotations":[]`)
	_, _ = out.Write([]byte(response)) // the worker may be gone
}

// pythonProbe is a worker that notes each payment that it tries in the file "tried".
// With KILL, it dies after the first step that has no file in that folder yet.
// With DIE, it dies after the step of that name.
const pythonProbe = `import asyncio, json, os, pathlib, re, signal, sys
import bank, jobs, sluice_client, worker

def point(name):
    file = pathlib.Path(os.getenv("KILL", ""), name)
    if os.getenv("KILL") and not file.exists():
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    elif os.getenv("DIE") != name:
        return
    os.kill(os.getpid(), signal.SIGKILL)

def save(job, original=jobs.Job.save):
    original(job)
    marks = re.findall(r'prompt|allowed|isPaid": \w+|outcome": "', json.dumps(job.progress))
    point(f"save {job.is_closed} {marks}")

async def ask(run, prompt, original=sluice_client.Run.ask, **options):
    try:
        return await original(run, prompt, **options)
    finally:
        point("second question" if "/second" in options["key"] else "first question")

async def refund(args, key, original=bank.refund):
    await original(args, key)
    with open("tried", "a") as file:
        print("payment", file=file)
    point("payment")

jobs.Job.save, sluice_client.Run.ask, bank.refund = save, ask, refund
asyncio.run(worker.main(*sys.argv[1:]))`

// survive runs workers that die at each new step, until one survives. That one must print want.
func (w *pythonWorld) survive(phase int, arguments, want string) {
	w.T.Helper()
	for range 20 {
		out := w.RunScript(fmt.Sprintf("KILL=killed/%d python3 probe.py %s || echo status $?", phase, arguments))
		if strings.Contains(out, "status 137") {
			continue
		}
		if !strings.Contains(out, want) {
			w.T.Fatalf("the worker has not printed %q:\n%s", want, out)
		}
		return
	}
	w.T.Fatal("no worker survives")
}

// dieAfter runs a worker that is killed after a step.
func (w *pythonWorld) dieAfter(step, job string) {
	w.T.Helper()
	w.RunScript(fmt.Sprintf("s=0; DIE='%s' python3 probe.py %s || s=$?; test $s = 137", step, job))
}

func (w *pythonWorld) paysOnceThroughEveryTrouble() {
	prompt := w.refunds(900)
	w.survive(1, "job "+prompt, "job: pending")
	w.edit("shop.py", "Refund up to", "Pay back")
	w.answer("ada", `--values '{"euros":800.004}'`)
	w.survive(2, "job", "job: pending")

	w.edit("shop.py", "Do you agree?", "And you?")
	w.edit("shop.py", `"ada", "bob"`, `"carol"`)
	w.want("python3 worker.py job", "job: pending")
	second := w.asking()
	w.RunScript("! AEP_TOKEN=bob sluice control respond --yes --option allow --session " + second)
	w.wantPayments("")
	w.RunScript("AEP_TOKEN=carol sluice control respond --yes --option allow --session " + second)

	w.isDown.Store(true)
	w.survive(3, "job", scriptmodel.Failure)
	w.passADay()
	w.RunScript("! python3 probe.py job")
	w.Await(scriptmodel.Failure, w.Last)
	w.isDown.Store(false)
	w.survive(4, "job", "job: "+scriptmodel.Finished(prompt))

	w.wantPayments("A1 800")
	w.want("cat tried", "payment\npayment") // the first was killed before it could save
	w.wantQuestions(`\(.state) \(.by) \(.prompt)`,
		"taken ada Refund up to 900.00 euros on invoice A1?",
		"taken carol ada has allowed 800.00 euros on invoice A1. Do you agree?")
	for _, point := range []string{"1/first question", "2/first question", "2/second question", "3/second question", "3/payment"} {
		if !w.has("killed/" + point) {
			w.T.Errorf("no worker was killed at %s", point)
		}
	}
	w.T.Log("kills:", w.RunScript("find killed -type f | wc -l"))
}

func (w *pythonWorld) retriesAPaymentOnlyWhileItsKeyIsKnown() {
	prompt := w.refunds(120)
	payAndDie := func(job string) {
		w.want("python3 worker.py "+job+" "+prompt, job+": pending")
		w.answer("ada", `--values '{"euros":120}'`)
		w.dieAfter("payment", job)
	}
	payAndDie("late")
	w.passADay()
	w.want("python3 worker.py late", "late: failed: the payment service may have forgotten blue/late/call_1, so check by hand whether it has paid\n"+
		"late: check the payment blue/late/call_1 by hand")
	w.wantPayments("A1 120")

	payAndDie("soon")
	done := "soon: " + scriptmodel.Finished(prompt)
	w.want("python3 probe.py soon & python3 probe.py soon; wait", done+"\n"+done)
	w.want("cat tried", "payment\npayment\npayment") // the second worker has waited for the lock
	w.wantPayments("A1 120\nA1 120")
	w.wantEvents("soon", `select(.type == "session.started").type`, "session.started\nsession.started\nsession.started")
}

func (w *pythonWorld) isWokenByAnswers() {
	prompt := w.refunds(120, 20)
	w.want("python3 worker.py job "+prompt, "job: pending")
	w.want("python3 worker.py other "+prompt, "other: pending")
	w.RunScript("AEP_TOKEN=bob sluice control cancel --yes --scope session --session " + w.questionOf("other"))
	w.want("python3 worker.py other", "other: stopped")

	stop := w.Start(manual.Example{Language: "sh", Text: "python3 wake.py", Argument: "swept the fleet blue"})
	if out := w.Read(w.Last); strings.Contains(out, "job: ") {
		w.T.Errorf("the sweep has woken a job that waits:\n%s", out)
	}
	stop()
	w.edit("shop.py", `"bob"`, `"carol"`)
	waker := w.StartScript("python3 wake.py", "job: pending")
	w.answer("carol", `--values '{"euros":80}'`)
	w.answer("ada", "--option deny --text 'too late'")
	w.Await("job: "+scriptmodel.Finished(prompt), waker)

	w.wantPayments("A1 80")
	if !w.model.Saw("Paid 80.00 euros on invoice A1.") || !w.model.Saw("Denied by ada. too late") {
		w.T.Error("the model was not told both results")
	}
	w.wantShown("job", "A refund is due.", "tool.requested refund", "tool.completed refund", scriptmodel.Finished(prompt))
}

// questionOf returns the session of a job's only question.
func (w *pythonWorld) questionOf(job string) string {
	return strings.TrimSpace(w.RunScript("sluice approvals --json --session " + job + " | jq -r .question_session"))
}

func (w *pythonWorld) asksAgainForALeaversUnsavedAllow() {
	prompt := w.refunds(120)
	w.want("python3 worker.py job "+prompt, "job: pending")
	w.answer("ada", `--values '{"euros":120}'`)
	w.dieAfter("first question", "job")
	w.edit("shop.py", `"ada", `, "")
	w.want("python3 worker.py job", "job: pending")
	w.wantPayments("")
	w.answer("bob", `--values '{"euros":80}'`)
	w.want("python3 worker.py job", "job: "+scriptmodel.Finished(prompt))
	w.wantQuestions(`\(.by) \(.key)`, "ada call_1", "bob call_1#2")
	if got := w.sql("bank.db", "SELECT * FROM payments"); got != "blue/job/call_1 A1 80" {
		w.T.Errorf("the payments are %q, want one under the first key", got)
	}
}

func (w *pythonWorld) asksAgainOrEndsAtDeadQuestions() {
	prompt := w.refunds(20)
	w.want("python3 worker.py restored "+prompt, "restored: pending")
	w.asking()
	w.Serve("sluice history backup backup.db; sluice history restore backup.db; " + recipesServe)
	w.want("python3 worker.py restored", "restored: pending")
	w.answer("bob", `--values '{"euros":20}'`)
	w.want("python3 worker.py restored", "restored: "+scriptmodel.Finished(prompt))
	w.edit("once.py", "wait=False", "timeout=0.001")
	w.want("python3 worker.py late "+prompt, "late: expired")
	w.wantQuestions(`\(.session) \(.key) \(.state)`, "late call_1 expired", "restored call_1 void", "restored call_1#2 taken")
	w.wantPayments("A1 20")
}

// hireAClerk moves the tool to an agent that is used as a tool.
func (w *pythonWorld) hireAClerk() {
	w.edit("openai_agent.py", `Agent(name="refunds", tools=[tool])`,
		`Agent(name="desk", tools=[Agent(name="clerk", tools=[tool]).as_tool("clerk", "Refunds.")])`)
}

func (w *pythonWorld) retriesAnInnerAgent() {
	w.hireAClerk()
	w.retriesAClerkThatFailsAfterPaying("python3 worker.py")
}

func (w *pythonWorld) keepsInnerAgentsApart() {
	w.hireAClerk()
	refund := scriptmodel.Use("refund", map[string]any{"invoice": "A1", "euros": 120})
	clerk := func(steps ...scriptmodel.Step) scriptmodel.Call {
		return scriptmodel.Call{Name: "clerk", Input: map[string]any{"input": w.model.Script(steps...)}}
	}
	// The first clerk is done while the second asks again.
	prompt := w.model.Script(scriptmodel.Step{Calls: []scriptmodel.Call{clerk(refund), clerk(refund, refund)}})
	w.want("python3 worker.py job "+prompt, "job: pending")
	for _, flags := range []string{`--values '{"euros":80}'`, "--option deny"} {
		w.answer("ada", flags)
		w.want("python3 worker.py job", "job: pending")
		w.wantPayments("A1 80")
	}
	w.answer("ada", `--values '{"euros":80}'`)
	w.want("python3 worker.py job", "job: "+scriptmodel.Finished(prompt))
	w.wantPayments("A1 80\nA1 80")
	const question = "Refund up to 120.00 euros on invoice A1?"
	const again = question + " This job has already paid 80.00 euros on it."
	w.wantQuestions(`\(.prompt)`, question, again, again)
	if !w.model.Saw("Denied by ada.") {
		w.T.Error("the second clerk was not told of the Deny")
	}
	w.wantPricedTotals("job")
}

func (w *pythonWorld) endsWhatNoRetryMends() {
	misfit := scriptmodel.Use("refund", map[string]any{"invoice": 7})
	w.want("python3 worker.py misfits "+w.model.Script(slices.Repeat([]scriptmodel.Step{misfit}, 20)...), "misfits: failed: Max turns (10) exceeded")
	if !w.model.Saw("Not paid: ") {
		w.T.Error("the model was not told of its mistake")
	}

	prompt := w.model.Script(scriptmodel.Think())
	out := w.StartScript("python3 worker.py thinking "+prompt, "")
	w.StartScript("sluice tail --since all --session thinking", "run.started")
	poll.Until(w.T, "the model's turn", func() bool { return w.model.Turns(prompt) > 0 })
	w.stop("thinking")
	w.Await("thinking: stopped", out)

	w.want("python3 worker.py broken "+w.refunds(120), "broken: pending")
	w.edit("worker.py", "MAX_FAILURES = 100", "MAX_FAILURES = 2")
	w.edit("shop.py", "euros = round(euros, 2)", "raise KeyError(7)")
	w.RunScript("! python3 worker.py broken")
	w.wantQuestions(`\(.state)`, "open")
	w.want("python3 worker.py broken", "broken: failed: 7")
	w.wantQuestions(`\(.state)`, "withdrawn")
	w.want(`python3 -c 'import jobs; print(jobs.Jobs("blue").unfinished())'`, "{}")
	w.wantPayments("")
}

func (w *pythonWorld) staysInItsFleet() {
	w.want("python3 worker.py job "+w.refunds(120), "job: pending")
	const green = "export AEP_TOKEN=$GREEN; "
	w.RunScript(green + "! python3 worker.py job")
	w.Await("the fleet green has no job job", w.Last)
	w.StartScript(green+"python3 wake.py", "swept the fleet green")
	w.want(green+"sluice approvals --json 2>/dev/null", "")
}
