package scriptmodel

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// Step is one turn of the model: an error, a final answer, or tool calls, which
// a Text may precede.
type Step struct {
	Status int // if not 0, the API fails with this status and the message Text
	Calls  []Call
	Text   string

	// Hold delays the turn until it is closed or the agent gives up.
	Hold <-chan struct{}

	// From computes the step from the request's body, for names that the agent chooses.
	From func(request string) Step
}

// Call is a call of one of the agent's tools.
type Call struct {
	Name      string
	Namespace string // only in the Responses API
	Input     any    // a JSON object, or a string for a free-form tool such as apply_patch

	// Command, instead of Name and Input, runs in whichever shell tool the agent offers.
	Command string
	// Escalate asks to run Command outside Codex's sandbox.
	Escalate bool
}

// Failure is the message of a Step with a Status and no Text.
const Failure = "scripted failure"

// Shell runs a command. The agent decides whether it needs permission.
func Shell(command string) Step { return Step{Calls: []Call{{Command: command}}} }

// Ask is like Shell, but makes Codex ask too. The other agents ask if the
// command changes something.
func Ask(command string) Step { return Step{Calls: []Call{{Command: command, Escalate: true}}} }

// Use calls a tool by its name.
func Use(name string, input any) Step { return Step{Calls: []Call{{Name: name, Input: input}}} }

// After returns the step with words before its calls.
func (s Step) After(words string) Step {
	s.Text = words
	return s
}

// Fail is an API error that no agent retries.
func Fail() Step { return Step{Status: 400} }

// Think never answers, so the agent works until it is interrupted.
func Think() Step { return Step{Hold: make(chan struct{})} }

// Finished returns the model's answer after the last step of a prompt's script.
func Finished(prompt string) string { return "Finished " + prompt }

// Script stores the steps and returns the prompt that plays them.
func (m *Model) Script(steps ...Step) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scripts = append(m.scripts, steps)
	return fmt.Sprintf("script-%03d", len(m.scripts)-1)
}

var (
	promptPattern = regexp.MustCompile(`script-(\d{3})`)

	// Agents send these with their tools, to compact or to suggest the next prompt.
	chorePattern = regexp.MustCompile(`create a detailed summary|CONTEXT CHECKPOINT|SUGGESTION MODE`)
)

// conversation is what all APIs' requests have in common.
type conversation struct {
	turns []turn
	tools []string
}

type turn struct {
	byModel bool
	text    string // without the results of tools
}

// add appends a message. Consecutive messages of one side are one turn.
func (c *conversation) add(byModel bool, text string) {
	if n := len(c.turns); n > 0 && c.turns[n-1].byModel == byModel {
		c.turns[n-1].text += "\n" + text
		return
	}
	c.turns = append(c.turns, turn{byModel, text})
}

// next returns the step that continues c, and the prompt of its script, if any.
func (m *Model) next(c conversation) (Step, string) {
	if len(c.tools) == 0 || len(c.turns) == 0 || chorePattern.MatchString(c.turns[len(c.turns)-1].text) {
		return Step{Text: "<summary>A scripted session.</summary>"}, ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	played := 0
	for _, t := range slices.Backward(c.turns) {
		if t.byModel {
			played++
			continue
		}
		found := promptPattern.FindAllStringSubmatch(t.text, -1)
		if found == nil {
			continue
		}
		prompt := found[len(found)-1]
		if n, _ := strconv.Atoi(prompt[1]); n < len(m.scripts) && played < len(m.scripts[n]) {
			return m.scripts[n][played], prompt[0]
		}
		return Step{Text: Finished(prompt[0])}, prompt[0]
	}
	return Step{Text: "No script."}, ""
}

// forTools turns a Command into a call of the shell tool among tools.
func (c Call) forTools(tools []string) Call {
	if c.Command == "" {
		return c
	}
	const reason = "Scripted step"
	if slices.Contains(tools, "exec_command") {
		input := map[string]any{"cmd": c.Command}
		if c.Escalate {
			input["sandbox_permissions"], input["justification"] = "require_escalated", reason
		}
		return Call{Name: "exec_command", Input: input}
	}
	name := "Bash"
	for _, other := range []string{"bash", "run_shell_command"} {
		if slices.Contains(tools, other) {
			name = other
		}
	}
	return Call{Name: name, Input: map[string]any{"command": c.Command, "description": reason}}
}
