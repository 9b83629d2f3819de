package hooks

import "cmp"

// geminiCLI is Annex A.3. No hook can answer a permission prompt.
var geminiCLI = &Tool{
	Name:  "gemini-cli",
	Title: "Gemini CLI",
	Hooks: []Hook{
		{Name: "SessionStart", mapping: sessionStarted, Command: true},
		{Name: "SessionEnd", mapping: sessionEnded},
		{Name: "BeforeAgent", mapping: runStarted},
		{Name: "AfterAgent", mapping: runFinished},
		{Name: "BeforeTool", mapping: toolRequested},
		{Name: "AfterTool", mapping: geminiToolEnded},
		{Name: "PreCompress", mapping: sessionCompacted},
		{Name: "Notification", mapping: notification},
		// These carry the whole conversation, AfterModel once per streamed chunk.
		{Name: "BeforeModel", mapping: geminiModelEvent, Optional: true},
		{Name: "AfterModel", mapping: geminiModelEvent, Optional: true},
		{Name: "BeforeToolSelection", mapping: geminiModelEvent, Optional: true},
	},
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
