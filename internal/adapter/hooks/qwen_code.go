package hooks

import "time"

// qwenCode is Annex A.4.
var qwenCode = &Tool{
	Name:    "qwen-code",
	Title:   "Qwen Code",
	Program: Program{Name: "qwen", Paths: []string{"/@qwen-code/qwen-code/"}},
	Layout: Layout{
		UserDir: ".qwen", UserFile: "settings.json", DirVariable: "QWEN_HOME",
		ProjectFile: ".qwen/settings.json", Milliseconds: true, NamesShell: true,
	},
	// After 60 s it shows its dialog, and ignores the hook without ending it.
	MaxWait: 59 * time.Second,
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted},
		{Name: "SessionEnd", mapping: sessionEnded},
		{Name: "UserPromptSubmit", mapping: qwenPrompt},
		{Name: "Stop", mapping: runFinished},
		{Name: "StopFailure", mapping: qwenRunFailed},
		{Name: "PreToolUse", mapping: toolRequested},
		{Name: "PostToolUse", mapping: toolCompleted},
		{Name: "PostToolUseFailure", mapping: toolFailed},
		{Name: "PermissionRequest", mapping: qwenPermission, Blocks: true, StatusMessage: waitMessage},
		{Name: "Notification", mapping: qwenNotification},
		{Name: "SubagentStart", mapping: subagentStarted},
		{Name: "SubagentStop", mapping: subagentStopped},
		{Name: "TodoCreated", mapping: qwenTodo("progress.task.planned")},
		{Name: "TodoCompleted", mapping: qwenTodo("progress.task.completed")},
		{Name: "PreCompact", Optional: true},
		{Name: "PostCompact", mapping: sessionCompacted},
	},
}

// qwenPrompt starts a run. The hook also fires when tool results go back to the
// model, so only a prompt that the user typed replaces an open run.
func qwenPrompt(c *call) {
	if c.session.Run.ID == "" || c.text("submitted_prompt") != "" {
		runStarted(c)
	}
}

// qwenPermission only shows the dialogs for which Qwen Code ignores a hook's approval.
func qwenPermission(c *call) {
	switch c.toolName() {
	case "ask_user_question":
		c.show(askUserQuestion)
	case "exit_plan_mode":
		c.show(permissionRequested)
	default:
		permissionRequested(c)
	}
}

// qwenRunFailed omits "error" at level metadata, where it would be empty.
func qwenRunFailed(c *call) {
	runFailed(c)
	if n := len(c.result.Events); n > 0 {
		c.result.Events[n-1].Redacted = []string{"error"}
	}
}

// qwenNotification skips the prompt that PermissionRequest has announced.
func qwenNotification(c *call) {
	// Esc fires no Stop. A queued prompt can overtake the previous run's notification.
	if c.text("notification_type") == "idle_prompt" && c.now.Sub(c.session.Run.Started) > time.Second {
		c.cancelRun("user")
	}
	if c.text("notification_type") != "permission_prompt" {
		notification(c)
	}
}

// qwenTodo skips the first of the two hooks that fire for each change.
func qwenTodo(eventType string) func(*call) {
	return func(c *call) {
		if c.text("phase") != "validation" {
			c.emitTodo(eventType, c.name("todo_id"), c.text("todo_content"))
		}
	}
}

// emitTodo publishes a task. At level metadata, only the subject names it.
func (c *call) emitTodo(eventType, id, title string) {
	c.emit(eventType, id, object{"task": prune(object{"id": id, "title": title})}).Redacted = []string{"task"}
}
