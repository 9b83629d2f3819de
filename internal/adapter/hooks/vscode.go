package hooks

import "cmp"

// vsCode is Annex A.5, without its optional control commands. No hook reports
// a failure or the end of a session.
var vsCode = &Tool{
	Name:  "vscode",
	Title: "VS Code",
	Layout: Layout{
		UserDir: ".copilot/hooks", UserFile: "sluice.json",
		ProjectFile: ".github/hooks/sluice.json", Flat: true,
	},
	normalize: normalizeVSCode,
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted},
		{Name: "UserPromptSubmit", mapping: runStarted},
		{Name: "Stop", mapping: runFinished},
		{Name: "PreToolUse", mapping: toolRequested},
		{Name: "PostToolUse", mapping: toolCompleted},
		{Name: "PreCompact", mapping: sessionCompacted},
		{Name: "SubagentStart", mapping: subagentStarted},
		{Name: "SubagentStop", mapping: subagentStopped},
	},
}

// normalizeVSCode also accepts the names in the documentation of version 1.110.
func normalizeVSCode(p payload) {
	p["hook_event_name"] = encode(cmp.Or(p.name("hook_event_name"), p.name("hookEventName")))
	p["session_id"] = encode(cmp.Or(p.text("session_id"), p.text("sessionId"), "unknown"))
}
