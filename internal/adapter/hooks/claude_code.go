package hooks

import "time"

// claudeCode is Annex A.1.
var claudeCode = &Tool{
	Name:    "claude-code",
	Title:   "Claude Code",
	Program: Program{Name: "claude", ClaudeVariables: true},
	Layout: Layout{
		UserDir: ".claude", UserFile: "settings.json", DirVariable: "CLAUDE_CONFIG_DIR",
		ProjectFile: ".claude/settings.local.json", Strict: true, GitBash: true, Telemetry: ClaudeEnv,
	},

	backgroundSubagents: true,
	transcript:          claudeTranscript,
	can:                 abilities{cancel: true, pause: true, context: []string{promptHook, preToolUse, "PostToolUse", "PostToolUseFailure"}},
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted},
		{Name: "SessionEnd", mapping: sessionEnded},
		{Name: "UserPromptSubmit", mapping: runStarted},
		{Name: "Stop", mapping: runFinished},
		{Name: "StopFailure", mapping: runFailed},
		{Name: "Interrupt", mapping: claudeInterrupt, Since: "2.1.358"}, // 2.1.240 stops at a warning
		pausableCall(toolRequested),
		{Name: "PostToolUse", mapping: toolCompleted},
		{Name: "PostToolUseFailure", mapping: toolFailed},
		{Name: "PermissionDenied", mapping: toolDenied},
		{Name: "PermissionRequest", mapping: claudePermission, Blocks: true, MayWait: DialogWait + time.Minute, StatusMessage: waitMessage},
		{Name: "Elicitation", mapping: elicitation, Blocks: true, StatusMessage: waitMessage},
		{Name: "ElicitationResult", mapping: elicitationResult},
		{Name: "Notification", mapping: claudeNotification},
		{Name: "SubagentStart", mapping: subagentStarted},
		{Name: "SubagentStop", mapping: subagentStopped},
		{Name: "TaskCreated", mapping: taskEvent("progress.task.planned")},
		{Name: "TaskCompleted", mapping: taskEvent("progress.task.completed")},
		{Name: "TeammateIdle", mapping: teammateIdle},
		{Name: "PreCompact", Optional: true},
		{Name: "PostCompact", mapping: sessionCompacted},
		{Name: "MessageDisplay", mapping: messageDisplayed, Words: true},
		wakeHook("SessionStart"),
		wakeHook(promptHook),
		wakeHook("Stop"),

		{Name: "Setup", mapping: vendorEvent([]string{"trigger"}), Optional: true},
		vendorHook("InstructionsLoaded", []string{"memory_type", "load_reason"}, "file_path"),
		vendorHook("UserPromptExpansion", []string{"expansion_type", "command_source"}, "command_name", "command_args"),
		{Name: "MessageDisplay", mapping: messageDisplayed, Optional: true},
		vendorHook("PostToolBatch", nil),
		vendorHook("ConfigChange", []string{"source"}, "file_path"),
		vendorHook("CwdChanged", nil, "old_cwd", "new_cwd"),
		vendorHook("DirectoryAdded", []string{"source"}, "directory"),
		vendorHook("FileChanged", []string{"event"}, "file_path"),
		// Installing this hook would replace the tool's own worktree creation.
		vendorHook("WorktreeCreate", nil, "name"),
		vendorHook("WorktreeRemove", nil, "worktree_path"),
	},
}

func vendorHook(name string, metadata []string, content ...string) Hook {
	return Hook{Name: name, mapping: vendorEvent(metadata, content...), Optional: true}
}

// claudeInterrupt ends the run after Esc or a dismissed dialog. The tool does
// not wait for this hook, so the next prompt can overtake it.
func claudeInterrupt(c *call) {
	prompt, current := c.name("prompt_id"), c.session.Run.Prompt
	switch id := c.subagent(); {
	case id != "":
		c.dismiss(func(q *question) bool { return q.subagent == id })
		c.endSubagentRun(c.session.findSubagent(id), "run.cancelled", object{"by": "user"})
	case prompt == "" || current == "" || prompt == current:
		c.cancelRun("user")
	}
}

func claudePermission(c *call) {
	c.showsDialog = true
	allow := object{"behavior": "allow"}
	switch c.text("tool_name") {
	case "AskUserQuestion":
		askUserQuestion(c)
		return
	case "ExitPlanMode": // an approval counts only if it repeats the input
		allow["updatedInput"] = c.child("tool_input")
	}
	c.askPermission(permissionReply(allow), denialReply, c.claudeGrants(allow)...)
}

// claudeNotification publishes a dialog as a question, unless a hook that can
// be answered has already announced it.
func claudeNotification(c *call) {
	subtype, kind := c.text("notification_type"), "input"
	switch subtype {
	case "permission_prompt":
		kind = "permission"
	case "elicitation_url_dialog":
		kind = "auth"
	case "elicitation_dialog", "agent_needs_input":
	case "idle_prompt": // Esc fires no Stop
		c.cancelRun("user")
		fallthrough
	default:
		notification(c)
		return
	}
	if !c.session.asked && len(c.session.Questions) == 0 {
		c.ask(&question{topic: noticeTopic}, subtype, object{"kind": kind, "prompt": c.text("message")})
	}
}

func taskEvent(eventType string) func(*call) {
	return func(c *call) {
		id := c.name("task_id")
		c.emit(eventType, id, object{"task": prune(object{"id": id, "title": c.text("task_subject")})})
	}
}

func teammateIdle(c *call) {
	d := c.emit("agent.idle", "", object{"reason": "teammate_idle"})
	d.Session, d.Run = "", "" // agent events belong to no session
}
