package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

var frameworks = nodetest.Packages{Example: "worker"}

const (
	recipesPage   = "frameworks.md"
	recipesAccess = "etc/sluice/access.toml"
	recipesServe  = "unset AEP_TOKEN; SLUICE_HISTORY=64MiB exec sluice serve --surfaces aep --access " + recipesAccess
)

// recipeWorld is a team's relay, a scripted model, and a copy of docs/examples/worker.
// AEP_TOKEN is the invitation that docs/team.md gives a worker, in the fleet blue.
// GREEN is the same in the fleet green. The tokens of ada, bob and carol are their names.
type recipeWorld struct {
	*manual.Runner
	model *scriptmodel.Model
	seen  map[string]bool
}

// newRecipeWorld makes agent.mjs use a framework's file, such as "openai". With "", it has no model:
// its prompt is the amount of one refund.
func newRecipeWorld(t *testing.T, framework string) *recipeWorld {
	model := &scriptmodel.Model{Deltas: true}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, oneCallID) {
			w = oneCallIDWriter{w}
		}
		model.ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)
	python, err := filepath.Abs(repository + "/engine/client/python")
	fixture.NoError(t, err)
	r := manual.NewRunner(t, "NODE_COMPILE_CACHE=.compiled", "PYTHONPATH="+python, "PYTHONDONTWRITEBYTECODE=1",
		"OPENAI_BASE_URL="+api.URL, "OPENAI_API_KEY=scripted", "OPENAI_AGENTS_DISABLE_TRACING=1", "LANGSMITH_TRACING=false",
		"ANTHROPIC_BASE_URL="+api.URL, "ANTHROPIC_API_KEY=scripted", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1", "ENABLE_TOOL_SEARCH=false")
	w := &recipeWorld{r, model, map[string]bool{}}
	fixture.NoError(t, os.CopyFS(r.Dir, os.DirFS(manual.Path(t, "examples/worker"))))
	if framework == "" {
		r.Save("agent.mjs", `import { refund } from "./shop.mjs";
			export const advance = (work) => refund(work, "call", { invoice: "A1", euros: Number(work.job.prompt) });`)
	} else {
		w.edit("agent.mjs", "./openai.mjs", "./"+framework+".mjs")
		r.RunScript("ln -s '" + frameworks.Modules(t) + "'/* node_modules")
	}
	r.Save("probe.mjs", recipeProbe)

	r.Save("etc/sluice/sluice.env", "SLUICE_ACME_DIRECTORY=https://authority.sluice.test\n")
	r.RunScript("sluice init --root . --domain relay.sluice.test")
	r.Env = append(r.Env, "AEP_TOKEN="+w.invite("blue"), "GREEN="+w.invite("green"))
	access := r.Read(filepath.Join(r.Dir, recipesAccess))
	for _, name := range []string{"ada", "bob", "carol"} {
		access += fmt.Sprintf("\n[[grant]]\nname = %[1]q\ntoken = %[1]q\nfleet = \"blue\"\nmay = [\"observe\", \"control\"]\n", name)
		if framework == "claude" { // its questions are not kept
			access += `answers_for = ["refunds"]`
		}
	}
	r.Save(recipesAccess, access)
	r.Serve(recipesServe)
	return w
}

// invite returns a worker's invitation to a fleet.
func (w *recipeWorld) invite(fleet string) string {
	command := manual.ExampleUnder(w.T, "team.md", "A token for a worker", "sh").Text
	command = strings.NewReplacer("sudo ", "", "blue", fleet, "\n", "").Replace(command)
	return strings.TrimSpace(w.RunScript(command + " --root . --address http://127.0.0.1:8787 2>/dev/null"))
}

// edit replaces a text that a file must have, as a deploy would.
func (w *recipeWorld) edit(file, from, to string) {
	w.T.Helper()
	text := w.Read(filepath.Join(w.Dir, file))
	if !strings.Contains(text, from) {
		w.T.Fatalf("%s lacks %q", file, from)
	}
	w.Save(file, strings.ReplaceAll(text, from, to))
}

// oneCallID, after OPENAI_BASE_URL, gives all calls of the tool refund one ID.
const oneCallID = "/one-call-id"

type oneCallIDWriter struct{ http.ResponseWriter }

var refundCallID = regexp.MustCompile(`"call_\d+","name":"refund"`)

func (w oneCallIDWriter) Write(p []byte) (int, error) {
	_, err := w.ResponseWriter.Write(refundCallID.ReplaceAll(p, []byte(`"call_1","name":"refund"`)))
	return len(p), err
}

// recipeProbe is loaded before a worker, and notes each payment that it tries in the file "tried".
// With KILL, it kills the worker after the first step that has no file in that folder yet.
// With DIE, it kills it after the step of that name. With FAIL, the payment fails after the money has moved.
const recipeProbe = `import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
const { KILL, DIE, FAIL } = process.env;
function point(name) {
	if (name === DIE) process.kill(process.pid, "SIGKILL");
	const file = KILL + "/" + name.replaceAll("/", "-");
	if (!KILL || existsSync(file)) return;
	mkdirSync(KILL, { recursive: true });
	writeFileSync(file, "");
	process.kill(process.pid, "SIGKILL");
}
function follow(object, method, nameOf) {
	const original = object[method];
	object[method] = function (...args) {
		const name = nameOf(...args), result = original.apply(this, args);
		const after = (result) => (name && point(name), result);
		return result instanceof Promise ? result.then(after) : after(result);
	};
}
const { prepare } = DatabaseSync.prototype;
DatabaseSync.prototype.prepare = function (sql) {
	const statement = prepare.call(this, sql), run = statement.run.bind(statement);
	if (sql.includes("INTO payments")) statement.run = (...args) => {
		run(...args);
		appendFileSync("tried", "payment\n");
		if (FAIL) throw new Error("the bank does not answer");
		point("payment");
	};
	if (sql.includes("UPDATE jobs")) follow(statement, "run", (closed, progress) =>
		["save", closed, ...progress.match(/prompt|answer|isPaid":\w+|outcome/g) ?? []].join(" "));
	return statement;
};
follow(globalThis, "fetch", (url, { body } = {}) => String(url).endsWith("/questions") && (body.includes("/second") ? "second question" : "first question"));
if (readFileSync("agent.mjs", "utf8").includes("./langgraph")) {
	const { SqliteSaver } = await import("@langchain/langgraph-checkpoint-sqlite");
	follow(SqliteSaver.prototype, "put", (_, __, { step }) => "checkpoint " + step);
	follow(SqliteSaver.prototype, "putWrites", (_, writes) => "writes " + writes.map(([channel]) => channel));
}`

// probed is the command of a worker with [recipeProbe].
const probed = "node --import ./probe.mjs worker.mjs "

// refunds returns a prompt at which the model asks for these refunds in one turn.
func (w *recipeWorld) refunds(euros ...int) string {
	step := scriptmodel.Step{Text: "A refund is due."}
	for i, amount := range euros {
		input := map[string]any{"invoice": fmt.Sprint("A", i+1), "euros": amount}
		step.Calls = append(step.Calls, scriptmodel.Call{Name: "refund", Input: input})
	}
	return w.model.Script(step)
}

// want runs a script, which must print these lines.
func (w *recipeWorld) want(script, lines string) {
	w.T.Helper()
	if got := strings.TrimSpace(w.RunScript(script)); got != lines {
		w.T.Fatalf("%s printed:\n%s\nwant:\n%s", script, got, lines)
	}
}

// asking waits for a question that it has not seen yet, and returns its session.
func (w *recipeWorld) asking() (session string) {
	w.T.Helper()
	poll.Until(w.T, "a question", func() bool {
		open := w.RunScript(`sluice sessions --json 2>/dev/null | jq -r '.questions[]? | .session + " " + .id'`)
		for question := range strings.Lines(strings.TrimSuffix(open, "\n")) {
			if !w.seen[question] {
				w.seen[question] = true
				session, _, _ = strings.Cut(question, " ")
				return true
			}
		}
		return false
	})
	return session
}

func (w *recipeWorld) answer(person, flags string) {
	w.T.Helper()
	w.RunScript("AEP_TOKEN=" + person + " sluice control respond --yes --session " + w.asking() + " " + flags)
}

func (w *recipeWorld) stop(target string) {
	w.T.Helper()
	w.RunScript("AEP_TOKEN=bob sluice control cancel --yes --session " + target)
}

// wantEvents checks what a jq program makes of a session's events.
func (w *recipeWorld) wantEvents(session, program, lines string) {
	w.T.Helper()
	w.want("sluice tail --no-follow --json --session "+session+" | jq -r '"+program+"'", lines)
}

// wantShown checks a session's whole replies and its calls, in their order.
func (w *recipeWorld) wantShown(session string, lines ...string) {
	w.T.Helper()
	const program = `if .type == "x.sluice.message.replied" then .data.text elif .type | startswith("tool.") then .type + " " + .data.tool.name else empty end`
	w.wantEvents(session, program, strings.Join(lines, "\n"))
}

// sql runs a statement in a database, and returns a line for each row.
func (w *recipeWorld) sql(file, statement string) string {
	w.T.Helper()
	w.Save("sql.mjs", fmt.Sprintf(`import { DatabaseSync } from "node:sqlite";
		for (const row of new DatabaseSync(%q, { timeout: 60_000 }).prepare(%q).all()) console.log(...Object.values(row));`, file, statement))
	return strings.TrimSpace(w.RunScript("node sql.mjs"))
}

func (w *recipeWorld) wantPayments(lines string) {
	w.T.Helper()
	got := ""
	if w.has("bank.db") {
		got = w.sql("bank.db", "SELECT invoice, euros FROM payments ORDER BY invoice")
	}
	if got != lines {
		w.T.Fatalf("the payments are:\n%s\nwant:\n%s", got, lines)
	}
}

// passADay makes the payment service forget its keys, and the recorded attempts a day older.
func (w *recipeWorld) passADay() {
	w.T.Helper()
	w.sql("bank.db", "UPDATE payments SET idempotency_key = NULL")
	w.sql("jobs/blue/jobs.db", `UPDATE jobs SET progress = (SELECT json_set(progress, fullkey, value - 86400000) FROM json_tree(progress) WHERE key = 'triedAt')
		WHERE progress LIKE '%triedAt%'`)
}

// wantQuestions checks the records of all kept questions, sorted.
func (w *recipeWorld) wantQuestions(format string, lines ...string) {
	w.T.Helper()
	w.want(`sluice approvals --json 2>/dev/null | jq -r '"`+format+`"' | LC_ALL=C sort`, strings.Join(lines, "\n"))
}

// wantTotals checks that a session's row has all the model's tokens, and returns its cost.
func (w *recipeWorld) wantTotals(session string) float64 {
	w.T.Helper()
	var got struct {
		Input  int `json:"input_tokens"`
		Output int `json:"output_tokens"`
		Cost   float64
	}
	row := w.RunScript(`sluice sessions --since 1h --json | jq 'select(.session == "` + session + `").usage'`)
	fixture.NoError(w.T, json.Unmarshal([]byte(row), &got))
	if spent := w.model.Usage(); got.Input != spent.Input || got.Output != spent.Output || got.Cost <= 0 {
		w.T.Errorf("the row has %+v, and the model has reported %+v", got, spent)
	}
	return got.Cost
}

// wantPricedTotals also checks the cost, at the page's prices.
func (w *recipeWorld) wantPricedTotals(session string) {
	w.T.Helper()
	spent := w.model.Usage()
	want := (float64(spent.Input)*1.25 + float64(spent.Output)*10) / 1e6
	if got := w.wantTotals(session); math.Abs(got-want) > 1e-9 {
		w.T.Errorf("the cost is %v, want %v", got, want)
	}
}

func (w *recipeWorld) has(file string) bool {
	_, err := os.Stat(filepath.Join(w.Dir, file))
	return err == nil
}
