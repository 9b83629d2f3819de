package fleet

import "github.com/sluice-relay/sluice/codec/aep"

// story is everything that is said and done in one session (FLEET-7).
type story struct {
	title string
	turns []turn
}

// turn is one run: what the person asks, the work, and the agent's reply.
type turn struct {
	prompt   string
	steps    []step
	artifact string // the name of a Markdown file that it produces, if any
	reply    string // may contain answerMark
}

// answerMark stands for the answer to the turn's question.
const answerMark = "{answer}"

// step is a part of a turn. What it has happens in the order of the fields.
type step struct {
	name   string
	lookup *lookup
	errand *errand
	says   string
	asks   *inquiry
	call   call
}

// lookup is a search in the team's notes.
type lookup struct{ query, note string }

// errand is the work of a sub-agent.
type errand struct {
	role, prompt string
	call         call
	reply        string
}

// inquiry is a question to the person.
type inquiry struct {
	kind, subject string
	prompt        aep.Prompt
	options       [][2]string // id and label; none for a form or free text

	// usual is the answer that the agent assumes if it gets none.
	usual string
	// ifRefused makes the step's call depend on the first option. Without that
	// answer the call is denied, and the story ends with this reply.
	ifRefused string
}

// call is one use of a tool, and its outcome.
type call struct {
	tool    tool
	value   string // of the tool's argument
	result  string
	fault   *fault // it always fails so
	blocked bool   // a policy denies it
}

type tool struct {
	name, arg string
	long      bool // may take long
	flaky     bool // may time out, and is safe to repeat
}

var (
	readFile     = tool{name: "read_file", arg: "path", flaky: true}
	editFile     = tool{name: "edit_file", arg: "path"}
	searchCode   = tool{name: "grep", arg: "pattern", flaky: true}
	runTests     = tool{name: "run_tests", arg: "command", long: true, flaky: true}
	adoptPlan    = tool{name: "plan", arg: "title"}
	shell        = tool{name: "shell", arg: "command"}
	webSearch    = tool{name: "web_search", arg: "query", flaky: true}
	fetchPage    = tool{name: "fetch_page", arg: "url", long: true, flaky: true}
	sendMail     = tool{name: "send_mail", arg: "to"}
	queryMetrics = tool{name: "query_metrics", arg: "query", flaky: true}
	readLogs     = tool{name: "read_logs", arg: "path", long: true, flaky: true}
)

func (t tool) returns(value, result string) call { return call{tool: t, value: value, result: result} }

func (t tool) fails(value, kind, message string) call {
	return call{tool: t, value: value, fault: &fault{kind, message}}
}

// fault is how something fails.
type fault struct{ kind, message string }

// Faults that can happen in any story.
var (
	timedOut   = fault{"timeout", "no answer after 30 s"}
	overloaded = fault{"overloaded", "the model is overloaded; gave up after 5 attempts"}
	crashed    = fault{"process_ended", "the agent exited unexpectedly"}
)

// permission asks whether a tool may be called.
func permission(t tool, prompt aep.Prompt, ifRefused string) *inquiry {
	prompt.Before = "Permission requested: " + t.name + " — "
	return &inquiry{
		kind: "permission", subject: t.name, prompt: prompt, ifRefused: ifRefused,
		options: [][2]string{{"allow", "Allow"}, {"deny", "Deny"}},
	}
}

// guarded returns a step that runs a command if the person allows it.
func guarded(name, command, result, ifRefused string) step {
	prompt := aep.Prompt{Command: command, After: " (" + name + ")"}
	return step{name: name, asks: permission(shell, prompt, ifRefused), call: shell.returns(command, result)}
}

// after returns the step with words that the agent says first.
func (st step) after(says string) step {
	st.says = says
	return st
}
