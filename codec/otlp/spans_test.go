package otlp

import (
	"slices"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

var (
	someTokens = kv{keyInput: 10, keyOutput: 1}
	allTokens  = kv{keyInput: 20, keyOutput: 2}
	lookup     = kv{"gen_ai.tool.name": "lookup", "gen_ai.tool.call.id": "c"}
)

// turn has the shape of the Vercel AI SDK's traces, in the order of export.
func turn() []*tracepb.Span {
	return []*tracepb.Span{
		spanRecord(3, 2, "chat", 0, 10, someTokens),
		spanRecord(4, 2, "execute_tool", 10, 20, lookup),
		spanRecord(2, 1, "agent_step", 0, 20, nil),
		spanRecord(5, 1, "chat", 20, 30, someTokens),
		spanRecord(1, 0, "invoke_agent", 0, 30, allTokens),
	}
}

func mapSpans(t *testing.T, spans ...*tracepb.Span) Result {
	t.Helper()
	return mapBoth(t, traces(kv{"service.name": "app"}, spans...))
}

// Covers R1204 and R1212.
func TestSpansOfATurnBecomeEventsInTimeOrder(t *testing.T) {
	r := mapSpans(t, turn()...)
	wantEvents(t, r, typeAndData,
		"run.started {}",
		"usage {input_tokens:10,output_tokens:1}",
		"tool.requested {tool:{name:lookup,call_id:c}}",
		"tool.completed {tool:{name:lookup,call_id:c},duration_ms:10}",
		"usage {input_tokens:10,output_tokens:1}",
		"run.finished {duration_ms:30}")
	e := r.Events
	if r.Mapped != 4 || r.Dropped != 1 || e[0].Agent != "app" || e[0].Cause != "" || e[5].Cause != e[0].ID || e[3].Cause != e[2].ID || e[3].Subject != "lookup" {
		t.Errorf("%+v", r)
	}
	// The JavaScript SDK's rounding puts this child's end after its parent's.
	wantEvents(t, mapSpans(t, spanRecord(2, 1, "execute_tool", 1, 5.6, nil), spanRecord(1, 0, "invoke_agent", 0, 5.1, nil)),
		func(e Event) string { return e.Type }, runStarted, toolRequested, toolCompleted, runFinished)
}

// Covers R1204.
func TestSpanIsMappedByItsOperation(t *testing.T) {
	f := func(operation string, code tracepb.Status_StatusCode, members kv, want string) {
		t.Helper()
		s := spanRecord(1, 0, operation, 0, 5, members)
		s.Status = &tracepb.Status{Code: code}
		got := ""
		if events := mapSpans(t, s).Events; len(events) > 0 {
			got = typeAndData(events[len(events)-1])
		}
		if got != want {
			t.Errorf("%s %v: got %q, want %q", operation, members, got, want)
		}
	}
	const unset, ok, failed = 0, 1, 2
	f("invoke_agent", failed, nil, "run.failed {duration_ms:5,reason:error,error:{type:error}}")
	f("execute_tool", failed, nil, "tool.failed {tool:{name:unknown},duration_ms:5,error:{type:tool_error}}")
	f("execute_tool", unset, kv{"error.type": "io.EOF"}, "tool.failed {tool:{name:unknown},duration_ms:5,error:{type:io.EOF}}")
	f("execute_tool", ok, kv{"error.type": "io.EOF"}, "tool.completed {tool:{name:unknown},duration_ms:5}")
	f("generate_content", ok, kv{"gen_ai.response.model": "m", keyInput: 3, keyCacheRead: 2}, "usage {model:m,input_tokens:3,cache_read.input_tokens:2}")
	f("text_completion", ok, kv{"gen_ai.usage.prompt_tokens": 3, "gen_ai.usage.completion_tokens": 1}, "usage {input_tokens:3,output_tokens:1}")
	f("embeddings", ok, kv{keyInput: 3, "operation.cost": 0.5}, "usage {input_tokens:3,cost:{total:0.5,currency:USD}}")
	f("realtime_inference", ok, someTokens, "usage {input_tokens:10,output_tokens:1}")
	f("chat", failed, nil, "")
	f("create_agent", ok, someTokens, "")
	f("", ok, someTokens, "")
	f("", ok, kv{keySystem: "gcp.vertex.agent", keyInput: 3}, "usage {input_tokens:3}")
}

// Covers R2896.
func TestWorkflowSpanBecomesARun(t *testing.T) {
	show := func(e Event) string { return typeAndData(e) + e.Subject }
	workflow := spanRecord(1, 0, "invoke_workflow", 0, 9, kv{"gen_ai.workflow.name": "research", keyInput: 10, keyOutput: 1})
	agent := spanRecord(2, 1, "invoke_agent", 1, 8, kv{"gen_ai.workflow.name": "research", "gen_ai.agent.name": "writer"})
	r := mapSpans(t, spanRecord(3, 2, "chat", 2, 3, someTokens), agent, workflow)
	wantEvents(t, r, show,
		"run.started {}research", "run.started {}writer", "usage {input_tokens:10,output_tokens:1}",
		"run.finished {duration_ms:7}writer", "run.finished {duration_ms:9}research")
	if e := r.Events; e[2].Run != e[0].Run || e[1].Run == e[0].Run {
		t.Errorf("%+v", e)
	}

	failed := spanRecord(1, 0, "invoke_workflow", 0, 5, kv{"error.type": "GraphRecursionError"})
	wantEvents(t, mapSpans(t, failed), show, "run.started {}", "run.failed {duration_ms:5,reason:error,error:{type:GraphRecursionError}}")
}

// Covers R1204 and R1205.
func TestOpenInference(t *testing.T) {
	kind := func(id, parent byte, kind string, start, end float64, members kv) *tracepb.Span {
		members[keyKind] = kind
		return spanRecord(id, parent, "", start, end, members)
	}
	wantEvents(t, mapSpans(t,
		kind(4, 3, "LLM", 2, 3, kv{
			"llm.model_name": "m", "llm.token_count.prompt": 9, "llm.token_count.completion": 1, "llm.cost.total": 0.5,
			"llm.token_count.prompt_details.cache_read": 3, "llm.token_count.prompt_details.cache_write": 2,
		}),
		kind(5, 3, "EMBEDDING", 3, 4, kv{"embedding.model_name": "e", "llm.token_count.prompt": 7}),
		kind(6, 3, "TOOL", 5, 6, kv{"tool.name": "lookup", "tool.id": "c"}),
		kind(3, 2, "CHAIN", 2, 7, kv{}),
		kind(2, 1, "AGENT", 1, 8, kv{"agent.name": "writer"}),
		kind(1, 0, "CHAIN", 0, 9, kv{}),
	), func(e Event) string { return typeAndData(e) + e.Subject },
		"run.started {}", "run.started {}writer",
		"usage {model:m,input_tokens:9,output_tokens:1,cost:{total:0.5,currency:USD},cache_read.input_tokens:3,cache_creation.input_tokens:2}",
		"usage {model:e,input_tokens:7}",
		"tool.requested {tool:{name:lookup,call_id:c}}lookup", "tool.completed {tool:{name:lookup,call_id:c},duration_ms:1}lookup",
		"run.finished {duration_ms:7}writer", "run.finished {duration_ms:9}")
}

// Covers R1205.
func TestRenamedCacheAttribute(t *testing.T) {
	members := kv{keyInput: 9, "gen_ai.usage.cache_write.input_tokens": 7}
	const want = "usage {input_tokens:9,cache_creation.input_tokens:7}"
	wantEvents(t, mapSpans(t, spanRecord(1, 0, "chat", 0, 1, members)), typeAndData, want)
	record := logRecord("gen_ai.client.inference.operation.details", members)
	wantEvents(t, mapBoth(t, logs(kv{"service.name": "copilot-chat", "session.id": "s"}, record)), typeAndData, want)
}

// Covers R1204.
func TestToolsThatLog(t *testing.T) {
	show := func(e Event) string { return e.Agent + " " + e.Session + " " + typeAndData(e) }
	wantEvents(t, mapBoth(t, traces(kv{"service.name": "copilot-chat", "session.id": "s"}, turn()...)), show,
		"vscode s run.started {}", "vscode s run.finished {duration_ms:30}")
	renamed := spanRecord(1, 0, "chat", 0, 1, someTokens)
	renamed.Name = "claude_code.llm_request"
	wantEvents(t, mapSpans(t, renamed), show)
	wantEvents(t, mapBoth(t, traces(kv{"service.name": "unknown_service:/bin/node"}, turn()[0])), func(e Event) string { return e.Agent }, "unknown")
}

// Covers R1206 and R1210.
func TestAnyBatches(t *testing.T) {
	identity := func(r Result) (all []string) {
		for _, e := range r.Events {
			all = append(all, e.ID+" "+e.Session+" "+typeAndRun(e))
		}
		return all
	}
	want := slices.Compact(slices.Sorted(slices.Values(identity(mapSpans(t, turn()...)))))
	for size := 1; size <= 4; size++ {
		var got []string
		for batch := range slices.Chunk(turn(), size) {
			got = append(got, identity(mapSpans(t, batch...))...)
		}
		if slices.Sort(got); len(got) != 6 || !slices.Equal(got, want) {
			t.Errorf("in batches of %d: got %q, want %q", size, got, want)
		}
	}
	if r := mapSpans(t, append(turn(), turn()...)...); len(r.Events) != 6 {
		t.Errorf("each span twice: %d events", len(r.Events))
	}
}

// Covers R1209.
func TestSpanFindsItsSession(t *testing.T) {
	named := func(id string) kv { return kv{"gen_ai.conversation.id": id} }
	chat := spanRecord(3, 2, "chat", 0, 1, someTokens)
	f := func(want string, resource kv, spans ...*tracepb.Span) {
		t.Helper()
		wantEvents(t, mapBoth(t, traces(resource, spans...)), func(e Event) string { return e.Session }, want)
	}
	process := kv{"session.id": "process"}
	f("own", process, spanRecord(2, 0, "", 0, 1, named("parent")), spanRecord(3, 2, "chat", 0, 1, kv{keyInput: 1, "session.id": "own"}))
	f("parent", process, spanRecord(1, 0, "", 0, 1, named("root")), spanRecord(2, 1, "", 0, 1, named("parent")), chat)
	f("sibling", process, chat, spanRecord(4, 2, "", 0, 1, named("sibling")))
	f("process", process, chat)
	f(testTrace, nil, chat)
}

// Covers R1210.
func TestSpansFindTheirRun(t *testing.T) {
	wantEvents(t, mapSpans(t,
		spanRecord(4, 3, "chat", 30, 40, someTokens),
		spanRecord(5, 3, "execute_tool", 40, 50, nil),
		spanRecord(3, 2, "invoke_agent", 20, 60, nil),
		spanRecord(2, 1, "execute_tool", 10, 70, nil),
		spanRecord(1, 9, "invoke_agent", 0, 80, nil),
	), typeAndRun,
		"run.started trace", "tool.requested trace", "run.started span03", "usage trace",
		"tool.requested span03", "tool.completed span03", "run.finished span03", "tool.completed trace", "run.finished trace")
	wantEvents(t, mapSpans(t, spanRecord(2, 1, "chat", 0, 1, someTokens), spanRecord(1, 0, "", 0, 1, nil)), typeAndRun, "usage ")
	// Parents that form a cycle.
	wantEvents(t, mapSpans(t, spanRecord(3, 1, "chat", 0, 1, someTokens), spanRecord(1, 2, "", 0, 1, nil), spanRecord(2, 1, "", 0, 1, nil)),
		typeAndRun, "usage trace")
}

// Covers R1211.
func TestUsageCountsOnce(t *testing.T) {
	f := func(spans []*tracepb.Span, want ...string) {
		t.Helper()
		r := mapSpans(t, spans...)
		r.Events = slices.DeleteFunc(r.Events, func(e Event) bool { return decode[kv](t, e.Data)[keyInput] == nil })
		wantEvents(t, r, typeAndRun, want...)
	}
	agent := func(id, parent byte, start, end float64) *tracepb.Span {
		return spanRecord(id, parent, "invoke_agent", start, end, allTokens)
	}
	type spans = []*tracepb.Span
	f(turn(), "usage trace", "usage trace")
	f(spans{agent(1, 0, 0, 10)}, "run.finished trace")
	f(spans{agent(2, 1, 10, 20), agent(1, 0, 0, 30)}, "run.finished span02")
	f(spans{agent(3, 2, 10, 20), spanRecord(2, 1, "execute_tool", 0, 30, nil)}, "run.finished span03")
	f(spans{agent(2, 1, 0, 10), agent(3, 1, 10, 20)}, "run.finished trace", "run.finished span03")
	f(spans{agent(2, 1, 0, 10), agent(3, 1, 5, 20)}, "run.finished trace", "run.finished span03")
	f(spans{spanRecord(3, 2, "chat", 0, 10, someTokens), agent(1, 0, 0, 20), spanRecord(2, 1, "other", 0, 30, nil)}, "usage trace")

	outer := spanRecord(2, 1, "chat", 0, 20, someTokens)
	f(spans{spanRecord(4, 2, "chat", 5, 10, someTokens), outer}, "usage trace")
	f(spans{spanRecord(4, 3, "chat", 5, 10, someTokens), spanRecord(3, 2, "execute_tool", 5, 10, nil), outer}, "usage trace", "usage trace")
}

// Covers R1211.
func TestAFailedAgentsTotalsCountOnce(t *testing.T) {
	const failure = "run.failed {duration_ms:5,reason:error,error:{type:Boom}}"
	agent := spanRecord(1, 0, "invoke_agent", 0, 5, kv{"error.type": "Boom", keyInput: 3})
	wantEvents(t, mapSpans(t, agent), typeAndData, "run.started {}", "usage {input_tokens:3}", failure)
	request := spanRecord(2, 1, "chat", 1, 2, kv{keyInput: 2})
	wantEvents(t, mapSpans(t, request, agent), typeAndData, "run.started {}", "usage {input_tokens:2}", failure)
}
