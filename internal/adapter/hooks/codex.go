package hooks

// codex is Annex A.2. A failed tool call also arrives as PostToolUse.
var codex = &Tool{
	Name:    "codex",
	Title:   "Codex",
	turnKey: "turn_id",
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted, Command: true},
		{Name: "UserPromptSubmit", mapping: runStarted},
		{Name: "Stop", mapping: runFinished},
		{Name: "PreToolUse", mapping: toolRequested},
		{Name: "PostToolUse", mapping: toolCompleted},
		{Name: "PermissionRequest", mapping: permissionRequested, Blocks: true},
		{Name: "SubagentStart", mapping: subagentStarted},
		{Name: "SubagentStop", mapping: subagentStopped},
		{Name: "PreCompact", Optional: true},
		{Name: "PostCompact", mapping: sessionCompacted},
		// Annex A lacks this hook, and so do some versions of Codex.
		{Name: "SessionEnd", mapping: sessionEnded, Optional: true},
	},
}
