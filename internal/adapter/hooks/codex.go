package hooks

import (
	"slices"
	"strings"
)

// codex is Annex A.2. A failed tool call also arrives as PostToolUse.
var codex = &Tool{
	Name:    "codex",
	Title:   "Codex",
	Program: Program{Name: "codex", Paths: []string{"codex-x86_64-", "codex-aarch64-"}, IsHeadless: codexIsHeadless, DaemonCommand: "app-server"},
	Layout: Layout{
		UserDir: ".codex", UserFile: "hooks.json", DirVariable: "CODEX_HOME",
		ProjectFile: ".codex/hooks.json", Strict: true, Telemetry: CodexOTelTable,
		NextStep: "Codex distrusts a hook after any change, and \"codex exec\" then skips it without a message. " +
			"Start Codex, type /hooks and trust each one.",
	},
	turnKey: "turn_id",

	subagentThreads: true,
	transcript:      codexTranscript,
	// No hook can stop Codex, and "continue":false even makes it run a denied call.
	can: abilities{daemon: true, pause: true, queue: true, context: []string{promptHook, preToolUse, "PostToolUse"}},
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted},
		{Name: "UserPromptSubmit", mapping: runStarted},
		{Name: "Stop", mapping: runFinished},
		pausableCall(codexToolRequested),
		{Name: "PostToolUse", mapping: codexToolCompleted},
		{Name: "PermissionRequest", mapping: codexPermission, Blocks: true, StatusMessage: waitMessage},
		{Name: "SubagentStart", mapping: subagentStarted},
		{Name: "SubagentStop", mapping: subagentStopped},
		{Name: "PreCompact", Optional: true},
		{Name: "PostCompact", mapping: sessionCompacted},
		// These are newer than Annex A. Codex ignores hooks that it does not know.
		{Name: "SessionEnd", mapping: sessionEnded},
		{Name: "Interrupt", mapping: codexInterrupt},
	},
}

func codexInterrupt(c *call) {
	by := "user"
	switch c.text("reason") {
	case "shutdown":
		by = "shutdown"
	case "auto_review":
		by = "policy"
	}
	if c.session.Run.Review != "" && c.subagent() == "" { // the hook names the turn around the review's
		c.cancelRun(by)
		return
	}
	c.endRun("run.cancelled", object{"by": by})
}

// codexValueFlags are the flags before a subcommand that take a separate value.
var codexValueFlags = strings.Fields(`-a --ask-for-approval -c --config -C --cd -i --image -m --model -p --profile
	-s --sandbox --add-dir --disable --enable --local-provider`)

// codexIsHeadless reports whether Codex's arguments start a run without a window.
func codexIsHeadless(args []string) bool {
	for i, arg := range args {
		if !strings.HasPrefix(arg, "-") && (i == 0 || !slices.Contains(codexValueFlags, args[i-1])) {
			return arg == "exec" || arg == "e" || arg == "review"
		}
	}
	return false
}
