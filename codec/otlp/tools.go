package otlp

import "github.com/sluice-relay/sluice/codec/aep"

// tool describes the log records of one program (R1203). A string that is not
// explained is the key of an attribute, and only these are copied.
type tool struct {
	agent   string // its name in events
	service string // its service.name, if that is fixed
	prefix  string // of the names of its records and spans
	session string // on the record; else session.id of the resource

	model, toolName, callID string

	// records has the rules for each name of a record. The first that matches
	// applies.
	records map[string][]rule
}

// rule says what a record becomes.
type rule struct {
	when    when
	becomes string // an event's type, an outcome of a request, or "" for nothing

	by                  string // the value of data.by
	duration, errorType string

	input, output      []string // added up
	cacheWrite         []string // the first that is set
	cacheRead, dollars string
}

// when matches a record if each key has one of its values, in any case. A value
// that ends in * matches by prefix, and never an absent attribute.
type when map[string][]string

// Outcomes that become a Request.
const (
	requestSucceeded = "succeeded"
	requestFailed    = "failed"
)

var tools = []*tool{
	{
		agent: "claude-code", service: "claude-code", prefix: "claude_code.", session: "session.id",
		model: "model", toolName: "tool_name", callID: "tool_use_id",
		records: map[string][]rule{
			"claude_code.api_request": {{
				becomes: aep.TypeUsage,
				input:   []string{"input_tokens", "cache_read_tokens", "cache_creation_tokens"}, output: []string{"output_tokens"},
				cacheRead: "cache_read_tokens", cacheWrite: []string{"cache_creation_tokens"}, dollars: "cost_usd",
			}},
			"claude_code.tool_decision": {
				{when: when{"decision": {"accept"}}, becomes: toolRequested},
				{when: when{"decision": {"reject"}, "source": {"config"}}, becomes: toolDenied, by: "policy"},
				{when: when{"decision": {"reject"}, "source": {"hook"}}, becomes: toolDenied, by: "runtime"},
			},
			"claude_code.tool_result": {
				{when: when{"success": {"false"}}, becomes: toolFailed, duration: "duration_ms", errorType: "error_type"},
				{becomes: toolCompleted, duration: "duration_ms"},
			},
		},
	},
	{
		agent: "codex", prefix: "codex.", session: "conversation.id",
		model: "model", toolName: "tool_name", callID: "call_id",
		records: map[string][]rule{
			"codex.conversation_starts": {{becomes: sessionStarted}},
			"codex.sse_event": {
				{when: when{"error.message": {"*"}}, becomes: requestFailed},
				// Codex warms up a WebSocket with a request that generates nothing, and
				// does not count it. Only the lack of output marks its record (R2895).
				{when: when{"output_token_count": {"0"}}},
				{
					when: when{"event.kind": {"response.completed"}}, becomes: aep.TypeUsage,
					input: []string{"input_token_count"}, output: []string{"output_token_count"},
					cacheRead: "cached_token_count", cacheWrite: []string{"cache_write_token_count"},
				},
			},
			"codex.api_request": {
				{when: when{"endpoint": {"/models"}}},
				{when: when{"error.message": {"*"}}, becomes: requestFailed},
				{when: when{keyStatus: {"4*", "5*"}}, becomes: requestFailed},
				{becomes: requestSucceeded},
			},
			"codex.tool_decision": {
				{when: when{"decision": {"approve*"}}, becomes: toolRequested},
				{when: when{"decision": {"deny", "denied"}, "source": {"config"}}, becomes: toolDenied, by: "policy"},
				{when: when{"decision": {"deny", "denied"}, "source": {"automat*"}}, becomes: toolDenied, by: "runtime"},
			},
			"codex.tool_result": {
				{when: when{"success": {"false"}}, becomes: toolFailed}, // the fixture has no duration
				{becomes: toolCompleted, duration: "duration_ms"},
			},
		},
	},
	{
		agent: "gemini-cli", service: "gemini-cli", prefix: "gemini_cli.", session: "session.id",
		model: "model", toolName: "function_name",
		records: map[string][]rule{
			"gemini_cli.config": {{becomes: sessionStarted}},
			"gemini_cli.api_response": {{
				becomes: aep.TypeUsage,
				input:   []string{"input_token_count"}, output: []string{"output_token_count", "thoughts_token_count"},
				cacheRead: "cached_content_token_count",
			}},
			"gemini_cli.tool_call": {
				{when: when{"decision": {"reject"}}},
				{when: when{"error_type": {"policy_violation"}}, becomes: toolDenied, by: "policy"},
				{when: when{"success": {"false"}}, becomes: toolFailed, duration: "duration_ms", errorType: "error_type"},
				{becomes: toolCompleted, duration: "duration_ms"},
			},
		},
	},
	{
		agent: "vscode", service: "copilot-chat", prefix: "copilot_chat.",
		model: keyModel, toolName: "gen_ai.tool.name", callID: "gen_ai.tool.call.id",
		records: map[string][]rule{
			"copilot_chat.session.start": {{becomes: sessionStarted}},
			"gen_ai.client.inference.operation.details": {{
				becomes: aep.TypeUsage,
				input:   []string{keyInput}, output: []string{keyOutput},
				cacheRead: keyCacheRead, cacheWrite: []string{keyCacheWriteRenamed, keyCacheWrite},
			}},
			"copilot_chat.tool.call": {
				{when: when{"success": {"false"}}, becomes: toolFailed, duration: "duration_ms", errorType: "error.type"},
				{becomes: toolCompleted, duration: "duration_ms"},
			},
		},
	},
}

const keyStatus = "http.response.status_code"
