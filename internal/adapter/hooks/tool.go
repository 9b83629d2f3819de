package hooks

import (
	"bytes"
	"slices"
	"time"
)

// Tool describes one coding tool: its program, its settings files and its hooks.
type Tool struct {
	Name  string // the agent in events, such as "claude-code"
	Title string // the product's name

	Program Program
	Layout  Layout
	Hooks   []Hook
	// MaxWait, if set, limits the wait of a question whatever its hook's timeout.
	MaxWait time.Duration

	// turnKey is the payload member that identifies the run. Without one, the
	// mapper generates run IDs.
	turnKey string
	// normalize, if set, gives a payload the member names of Claude Code.
	normalize func(payload)
	// subagentThreads is set if telemetry names a subagent in place of its session.
	subagentThreads bool
	// backgroundSubagents is set if subagents can outlive a turn, as threads also do.
	backgroundSubagents bool
	// transcript is set if the tool's messages and transcript are read.
	transcript *transcriptFormat
	// can says how commands steer the tool.
	can abilities
}

// Program says how to find a tool on the PATH and among a hook's ancestors. A
// mere parent will not do: it may be a wrapper that ends with the hook.
type Program struct {
	Name  string   // the command that starts the tool, or "" if it has none
	Paths []string // parts of the path of its program or script under another name
	// IsHeadless, if set, reports whether arguments start a run without a window.
	IsHeadless func(args []string) bool
	// DaemonCommand, if set, is the argument that starts the tool as a daemon.
	DaemonCommand string
	// ClaudeVariables is set if CLAUDE_PID and related variables describe the
	// process to its hooks, which then need not search for it.
	ClaudeVariables bool
}

// Hook is one row of a tool's table.
type Hook struct {
	Name     string
	Blocks   bool // may wait for an answer, so it needs a long timeout
	Optional bool // mapped if it arrives, but not installed

	// MayWait is how long an installation asks the tool to let the hook wait.
	// Zero means 10 minutes if the hook Blocks, and otherwise no waiting.
	MayWait time.Duration
	// StatusMessage is what the tool's window shows while the hook runs.
	StatusMessage string
	// Rewakes makes the row a further hook of its event, with asyncRewake. It is
	// installed only if the user allows instructions.
	Rewakes bool
	// Words marks a hook that brings only the agent's messages. It is installed only
	// if they are published, and beside any that the user has added for its event.
	Words bool
	// Since is the first version of the tool that is known to have the hook, such
	// as "2.1.358". It is not installed for an older or unknown version.
	Since string

	mapping func(*call) // nil publishes nothing
}

// Tools returns the supported tools. Callers must not modify them.
func Tools() []*Tool { return []*Tool{claudeCode, codex, geminiCLI, qwenCode, vsCode, openCode} }

// Lookup returns the tool with the given name, or nil.
func Lookup(name string) *Tool {
	for _, t := range Tools() {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// Accepts returns the commands that the tool obeys.
func (t *Tool) Accepts(o Options) (types []string) {
	if slices.ContainsFunc(t.Hooks, func(h Hook) bool { return h.Blocks }) {
		types = append(types, respondCommand)
	}
	return append(types, t.steeringCommands(o)...)
}

// MayAsk reports, without parsing, whether a hook may have to wait for an
// answer. If not, the caller can reply before it maps the payload.
func (t *Tool) MayAsk(payload []byte) bool {
	return slices.ContainsFunc(t.Hooks, func(h Hook) bool {
		return h.Blocks && bytes.Contains(payload, []byte(h.Name+`"`))
	})
}

// HasWordsHook reports whether a hook brings the tool's messages.
func (t *Tool) HasWordsHook() bool {
	return slices.ContainsFunc(t.Hooks, func(h Hook) bool { return h.Words })
}

// installs reports whether every installation has the hook. Any other may be the user's
// own, and says nothing about the installed ones.
func (t *Tool) installs(hook string) bool {
	return slices.ContainsFunc(t.Hooks, func(h Hook) bool { return h.Name == hook && !h.Optional && !h.Words })
}

func (t *Tool) mapping(hook string) func(*call) {
	for _, h := range t.Hooks {
		if h.Name == hook {
			return h.mapping
		}
	}
	return vendorEvent(nil)
}
