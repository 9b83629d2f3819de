package scriptmodel

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// request has the members that the model reads, of all APIs.
type request struct {
	Model    string
	Stream   bool
	Tools    []tool
	Messages []message // Messages and Chat Completions
	Input    []message // Responses
	Contents []message // Gemini
}

type tool struct {
	Name                 string
	Function             struct{ Name string }
	FunctionDeclarations []tool
}

type message struct {
	Role, Type     string
	Content, Parts json.RawMessage
	Tools          []tool // Codex declares the tools of some models in the input
}

func names(tools []tool) (all []string) {
	for _, t := range tools {
		all = append(all, cmp.Or(t.Name, t.Function.Name))
		all = append(all, names(t.FunctionDeclarations)...)
	}
	return all
}

// text returns the text of a string or a list of blocks.
func text(content json.RawMessage) string {
	var plain string
	if json.Unmarshal(content, &plain) == nil {
		return plain
	}
	var blocks []struct{ Text string }
	_ = json.Unmarshal(content, &blocks) // other content has no text
	for _, b := range blocks {
		plain += b.Text + "\n"
	}
	return plain
}

func readMessages(r request) conversation {
	c := conversation{tools: names(r.Tools)}
	for _, m := range r.Messages {
		if m.Role == "tool" {
			m.Content = nil
		}
		c.add(m.Role == "assistant", text(m.Content))
	}
	return c
}

func writeMessages(r reply) {
	blocks, stop := []object{{"type": "text", "text": r.Text}}, "end_turn"
	if len(r.Calls) > 0 {
		stop = "tool_use"
	}
	if r.isSilent() {
		blocks = nil
	}
	for _, c := range r.Calls {
		blocks = append(blocks, object{"type": "tool_use", "id": r.id("toolu"), "name": c.Name, "input": c.Input})
	}
	u := r.spend(true)
	usage := object{
		"input_tokens": u.Input - u.CacheRead - u.CacheWrite, "output_tokens": u.Output,
		"cache_read_input_tokens": u.CacheRead, "cache_creation_input_tokens": u.CacheWrite,
	}
	whole := object{"type": "message", "id": r.id("msg"), "role": "assistant", "model": r.model, "content": []object{}, "usage": usage}
	if !r.stream {
		whole["content"], whole["stop_reason"] = blocks, stop
		r.json(http.StatusOK, whole)
		return
	}
	r.event("message_start", object{"message": whole})
	for i, block := range blocks {
		delta := object{"type": "text_delta", "text": r.Text}
		if block["type"] == "tool_use" {
			delta = object{"type": "input_json_delta", "partial_json": encode(block["input"])}
			block["input"] = object{}
		} else {
			block["text"] = ""
		}
		r.event("content_block_start", object{"index": i, "content_block": block})
		r.event("content_block_delta", object{"index": i, "delta": delta})
		r.event("content_block_stop", object{"index": i})
	}
	r.event("message_delta", object{"delta": object{"stop_reason": stop}, "usage": usage})
	r.event("message_stop", object{})
}

func readResponses(r request) conversation {
	c := conversation{tools: names(r.Tools)}
	for _, m := range r.Input {
		c.tools = append(c.tools, names(m.Tools)...)
		c.add(m.Role == "assistant" || strings.HasSuffix(m.Type, "_call"), text(m.Content))
	}
	return c
}

func writeResponses(r reply) {
	id := r.id("resp")
	r.event("response.created", object{"response": object{"id": id}})
	var output []object
	if !r.isSilent() {
		content := []object{{"type": "output_text", "text": r.Text}}
		item := object{"type": "message", "id": r.id("msg"), "role": "assistant", "content": content}
		if r.deltas {
			item["status"] = "completed"
			for word := range strings.SplitAfterSeq(r.Text, " ") {
				r.event("response.output_text.delta", object{"item_id": item["id"], "delta": word})
			}
		}
		output = append(output, item)
		r.event("response.output_item.done", object{"item": item})
	}
	for _, c := range r.Calls {
		item := object{"call_id": r.id("call"), "name": c.Name}
		if freeForm, ok := c.Input.(string); ok {
			item["type"], item["input"] = "custom_tool_call", freeForm
		} else {
			item["type"], item["arguments"] = "function_call", encode(c.Input)
		}
		if c.Namespace != "" {
			item["namespace"] = c.Namespace
		}
		output = append(output, item)
		r.event("response.output_item.done", object{"item": item})
	}
	u := r.spend(false)
	usage := object{
		"input_tokens": u.Input, "output_tokens": u.Output, "total_tokens": u.Input + u.Output,
		"input_tokens_details": object{"cached_tokens": u.CacheRead},
	}
	response := object{"id": id, "usage": usage}
	if r.deltas {
		response["status"], response["output"] = "completed", output
	}
	r.event("response.completed", object{"response": response})
}

func writeChat(r reply) {
	said, stop := object{"role": "assistant", "content": r.Text}, "stop"
	var calls []object
	for i, c := range r.Calls {
		calls = append(calls, object{"index": i, "id": r.id("call"), "type": "function", "function": object{"name": c.Name, "arguments": encode(c.Input)}})
		said["tool_calls"], stop = calls, "tool_calls"
	}
	u := r.spend(false)
	usage := object{
		"prompt_tokens": u.Input, "completion_tokens": u.Output, "total_tokens": u.Input + u.Output,
		"prompt_tokens_details": object{"cached_tokens": u.CacheRead},
	}
	whole := object{"id": r.id("chatcmpl"), "model": r.model, "created": 1}
	if !r.stream {
		whole["object"], whole["usage"] = "chat.completion", usage
		whole["choices"] = []object{{"index": 0, "message": said, "finish_reason": stop}}
		r.json(http.StatusOK, whole)
		return
	}
	whole["object"], whole["choices"] = "chat.completion.chunk", []object{{"index": 0, "delta": said}}
	r.event("", whole)
	whole["usage"], whole["choices"] = usage, []object{{"index": 0, "delta": object{}, "finish_reason": stop}}
	r.event("", whole)
	io.WriteString(r.w, "data: [DONE]\n\n")
}

func readGemini(r request) conversation {
	c := conversation{tools: names(r.Tools)}
	for _, m := range r.Contents {
		c.add(m.Role == "model", text(m.Parts))
	}
	return c
}

func writeGemini(r reply) {
	var parts []object
	for _, c := range r.Calls {
		parts = append(parts, object{"functionCall": object{"name": c.Name, "args": c.Input}})
	}
	if !r.isSilent() {
		parts = append([]object{{"text": r.Text}}, parts...)
	}
	u := r.spend(false)
	whole := object{
		"candidates": []object{{"content": object{"role": "model", "parts": parts}, "finishReason": "STOP"}},
		"usageMetadata": object{
			"promptTokenCount": u.Input, "candidatesTokenCount": u.Output, "totalTokenCount": u.Input + u.Output,
			"cachedContentTokenCount": u.CacheRead,
		},
	}
	if r.stream {
		r.event("", whole)
		return
	}
	r.json(http.StatusOK, whole)
}
