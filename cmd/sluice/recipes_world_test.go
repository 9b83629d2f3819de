package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// frameworks must stay outside internal, where .ci/check-js installs all such lists.
var frameworks = nodetest.Packages{
	Variable: "SLUICE_CLIENTS", Before: "2027-01-09",
	Names: []string{
		"@openai/agents@0.20.0", "@langchain/langgraph@1.8.3", "@langchain/langgraph-checkpoint-sqlite@1.0.4", "better-sqlite3@13.3.0",
		"@langchain/openai@1.9.1", "@langchain/core@1.5.7", "@anthropic-ai/claude-agent-sdk@0.3.362", "zod@4.7.4",
	},
}

const (
	recipesPage   = "frameworks.md"
	recipesAccess = `grant = [
  { name = "worker", token = "worker", may = ["publish", "observe"] },
  { name = "ada", token = "ada", may = ["observe", "control"] },
  { name = "bob", token = "bob", may = ["observe", "control"] },
]`
)

// recipeWorld is a relay, a scripted model, and a folder with the page's files and one recipe.
type recipeWorld struct {
	*manual.Runner
	model *scriptmodel.Model
	seen  map[string]bool
}

func newRecipeWorld(t *testing.T, heading string) *recipeWorld {
	model := &scriptmodel.Model{Deltas: true}
	api := httptest.NewServer(model)
	t.Cleanup(api.Close)
	python, err := filepath.Abs(repository + "/engine/client/python")
	fixture.NoError(t, err)
	r := manual.NewRunner(t, "AEP_TOKEN=worker", "NODE_COMPILE_CACHE=.compiled", "PYTHONPATH="+python, "PYTHONDONTWRITEBYTECODE=1",
		"OPENAI_BASE_URL="+api.URL, "OPENAI_API_KEY=scripted", "OPENAI_AGENTS_DISABLE_TRACING=1", "LANGSMITH_TRACING=false",
		"ANTHROPIC_BASE_URL="+api.URL, "ANTHROPIC_API_KEY=scripted", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1", "ENABLE_TOOL_SEARCH=false")
	for _, e := range manual.Examples(manual.Page(t, recipesPage)) {
		switch {
		case e.Mode == "file":
			r.Save(e.Argument, e.Text)
		case e.Heading == heading && e.Language == "python":
			r.Save("agent.py", e.Text)
		case e.Heading == heading:
			r.Save("agent.mjs", e.Text)
			r.RunScript("ln -s '" + frameworks.Modules(t) + "'/* node_modules")
		}
	}
	r.Save("probe.mjs", recipeProbe)
	r.Save("access.toml", recipesAccess)
	r.Serve("chmod 600 access.toml; unset AEP_TOKEN; SLUICE_HISTORY=64MiB exec sluice serve --surfaces aep --access access.toml")
	return &recipeWorld{r, model, map[string]bool{}}
}

// recipeProbe is loaded before a worker, and notes each payment that it tries in the file "tried".
// With KILL, it kills the worker at the first point that has no file in that folder yet.
// With FAIL, the payment fails after the money has moved.
const recipeProbe = `import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
const { KILL, FAIL } = process.env;
function point(name) {
	const file = KILL + "/" + name.replaceAll("/", "-");
	if (!KILL || existsSync(file)) return;
	mkdirSync(KILL, { recursive: true });
	writeFileSync(file, "");
	process.kill(process.pid, "SIGKILL");
}
function surround(object, method, nameOf) {
	const original = object[method];
	object[method] = function (...args) {
		const name = nameOf(...args);
		if (!name) return original.apply(this, args);
		point("before " + name);
		const after = (result) => (point("after " + name), result);
		const result = original.apply(this, args);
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
	};
	surround(statement, "run", () => sql.match(/payments|saved|outcome/)?.[0]);
	return statement;
};
surround(globalThis, "fetch", (url, { body } = {}) => String(url).endsWith("/questions") && (body.includes("/second") ? "second question" : "first question"));
if (readFileSync("agent.mjs", "utf8").includes("SqliteSaver")) {
	const { SqliteSaver } = await import("@langchain/langgraph-checkpoint-sqlite");
	surround(SqliteSaver.prototype, "put", (_, __, { step }) => "checkpoint " + step);
	surround(SqliteSaver.prototype, "putWrites", (_, writes) => "writes " + writes.map(([channel]) => channel));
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

func (w *recipeWorld) wantPayments(lines string) {
	w.T.Helper()
	w.want(`node -e 'import("./jobs.mjs").then(({ db }) => {
		for (const { invoice, euros } of db.prepare("SELECT * FROM payments ORDER BY invoice").all()) console.log(invoice, euros);
	})'`, lines)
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
