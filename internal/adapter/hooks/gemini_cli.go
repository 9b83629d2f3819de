package hooks

import (
	"cmp"
	"strings"
)

// geminiCLI is Annex A.3. No hook can answer a permission prompt.
var geminiCLI = &Tool{
	Name:    "gemini-cli",
	Title:   "Gemini CLI",
	Program: Program{Name: "gemini", Paths: []string{"/@google/gemini-cli/"}},
	Layout: Layout{
		UserDir: ".gemini", UserFile: "settings.json", HomeVariable: "GEMINI_CLI_HOME",
		ProjectFile: ".gemini/settings.json", Milliseconds: true,
	},
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted},
		{Name: "SessionEnd", mapping: sessionEnded},
		{Name: "BeforeAgent", mapping: runStarted},
		{Name: "AfterAgent", mapping: runFinished},
		{Name: "BeforeTool", mapping: geminiToolRequested},
		{Name: "AfterTool", mapping: geminiToolEnded},
		{Name: "PreCompress", mapping: geminiCompress},
		{Name: "Notification", mapping: geminiNotification},
		// These carry the whole conversation, AfterModel once per streamed chunk.
		{Name: "BeforeModel", mapping: geminiModelEvent, Optional: true},
		{Name: "AfterModel", mapping: geminiModelEvent, Optional: true},
		{Name: "BeforeToolSelection", mapping: geminiModelEvent, Optional: true},
	},
}

const (
	geminiAskUser = "ask_user"
	// maxFormBytes bounds the arguments that a call keeps for its dialog.
	maxFormBytes = 64 << 10
)

// geminiToolRequested keeps the questions of ask_user, which the hook of its dialog lacks.
func geminiToolRequested(c *call) {
	toolRequested(c)
	if input := c.payload["tool_input"]; c.toolName() == geminiAskUser && len(input) <= maxFormBytes {
		c.session.calls[len(c.session.calls)-1].form = input
	}
}

// takeForm returns the arguments of the run's oldest ask_user that has had no dialog, or nil.
func (s *session) takeForm() []byte {
	for i, open := range s.calls {
		if open.form != nil && open.run == s.Run.ID {
			s.calls[i].form = nil
			return open.form
		}
	}
	return nil
}

// geminiCompress skips the automatic hooks of a run. One fires before every request
// to the model, before Gemini CLI decides whether to compact.
func geminiCompress(c *call) {
	if c.text("trigger") != "auto" || c.session.Run.ID == "" {
		sessionCompacted(c)
	}
}

// geminiNotification adds a question to Annex A's event if a dialog opens. Dialogs
// come one at a time, and no hook reports the answer.
func geminiNotification(c *call) {
	if original := c.payload; c.text("notification_type") == "ToolPermission" {
		c.progress(func(*question) bool { return false })
		c.show(geminiDialog)
		c.setTopic(noticeTopic)
		c.payload = original
	}
	notification(c)
}

// geminiDialog asks about the call that a dialog describes. Of an edit, it takes
// the path and the diff.
func geminiDialog(c *call) {
	details := c.child("details")
	name, input := cmp.Or(details.text("type"), details.text("tool_name")), object{}
	switch name {
	case geminiAskUser:
		c.payload = payload{"tool_name": encode(name), "tool_input": c.session.takeForm()}
		askUserQuestion(c)
		return
	case "exec":
		name, input["command"] = "run_shell_command", details.text("command")
	case "edit":
		input["file_path"] = details.text("filePath")
		c.toolDiff = hunksOf(details.text("fileDiff"))
	case "mcp":
		name = "mcp__" + details.text("serverName") + "__" + details.text("toolName")
	case "info":
		input["url"] = strings.Join(member[[]string](details, "urls"), " ")
		if prompt := details.text("prompt"); prompt != input["url"] {
			input["description"] = prompt
		}
	}
	c.payload = payload{"tool_name": encode(name), "tool_input": encode(prune(input))}
	permissionRequested(c)
}

func geminiToolEnded(c *call) {
	response := c.child("tool_response")
	failure, message := response.child("error"), response.text("error")
	if len(failure) == 0 && message == "" {
		toolCompleted(c)
		return
	}
	c.endTool("tool.failed", object{"error": prune(object{
		"type":    cmp.Or(failure.name("type"), "tool_error"),
		"message": cmp.Or(failure.text("message"), message),
	})})
}

func geminiModelEvent(c *call) {
	d := c.emit("x.gemini-cli.session."+snakeCase(c.hook), "", object{"model": c.child("llm_request").name("model")})
	d.Metadata, d.Severity = []string{"model"}, "debug"
}
