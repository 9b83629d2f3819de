package otlp

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// Covers R1203.
func TestLogRecordsMapAsThePublishedFixturesSay(t *testing.T) {
	type record struct {
		Input   struct{ Resource, Attributes kv }
		Primary *struct {
			Type, Subject string
			Data          kv
		}
	}
	for agent, session := range map[string]string{"codex": "conv_fix_1", "vscode": "vsc_fix_1"} {
		fixture := decode[struct {
			Records map[string]record
			Unknown record
		}](t, outside.Read(t, "aep/conformance/fixtures/mappings/"+agent+"-otel.json"))
		fixture.Records["unknown"] = fixture.Unknown
		for name, c := range fixture.Records {
			r := mapBoth(t, logs(c.Input.Resource, &logspb.LogRecord{TimeUnixNano: nanos(0), Attributes: attributes{}.with(c.Input.Attributes)}))
			switch want := c.Primary; {
			case name == "inference_details":
				wantEvents(t, r, typeAndData, "usage {model:gpt-5.2,input_tokens:1204,output_tokens:388}")
			case want == nil || strings.HasPrefix(want.Type, "x."):
				if r.Dropped != 1 || len(r.Events) != 0 {
					t.Errorf("%s %s is not dropped: %+v", agent, name, r)
				}
			case len(r.Events) != 1:
				t.Errorf("%s %s: %+v", agent, name, r)
			default:
				if e := r.Events[0]; e.Type != want.Type || e.Subject != want.Subject || e.Agent != agent || e.Session != session ||
					e.Run != "" || !reflect.DeepEqual(decode[kv](t, e.Data), want.Data) {
					t.Errorf("%s %s: got %s, want %+v", agent, name, e.AppendJSON(nil, e.Session, 0), want)
				}
			}
		}
	}
}

// The model reported 1,200 input tokens. Anthropic's API leaves the 300 cached
// ones out of that number, and OpenAI's does not.
// Covers R1205.
func TestRealExports(t *testing.T) {
	for name, want := range map[string]string{
		"claude-code-2.1.358": "usage 1500 80 0.00646, tool.requested Bash, tool.completed Bash, usage 1500 80 0.00646",
		"codex-0.177.3":       "session.started , usage 1200 80 0, tool.requested exec_command, tool.completed exec_command, usage 1200 80 0",
	} {
		for encoding, extension := range [...]string{Protobuf: "pb", JSON: "json"} {
			r := mustMap(t, Logs, Encoding(encoding), outside.Read(t, "agents/payloads/otlp/"+name+"-logs."+extension))
			wantEvents(t, r, func(e Event) string {
				if e.Type != aep.TypeUsage {
					return e.Type + " " + e.Subject
				}
				data := decode[kv](t, e.Data)
				cost := decode[struct{ Cost struct{ Total float64 } }](t, e.Data).Cost.Total
				return fmt.Sprint("usage ", data[keyInput], " ", data[keyOutput], " ", cost)
			}, strings.Split(want, ", ")...)
			if r.Rejected != 0 || r.Mapped != len(r.Events) {
				t.Errorf("%s.%s: %d mapped, %d rejected: %s", name, extension, r.Mapped, r.Rejected, r.Message)
			}
		}
	}
}

// Covers R1203 and R1205.
func TestLogRecordsBecomeEventsAndUsage(t *testing.T) {
	f := func(name string, members kv, want ...string) {
		t.Helper()
		all := kv{"tool_name": "t", "function_name": "t", "model": "m"}
		maps.Copy(all, members)
		wantEvents(t, mapBoth(t, logs(nil, logRecord(name, all))), typeAndData, want...)
	}
	f("claude_code.api_request", kv{"input_tokens": 700, "cache_read_tokens": "200", "cache_creation_tokens": 100.0, "output_tokens": 50, "cost_usd": 0.25},
		"usage {model:m,input_tokens:1000,output_tokens:50,cost:{total:0.25,currency:USD},cache_read.input_tokens:200,cache_creation.input_tokens:100}")
	f("claude_code.api_request", kv{"input_tokens": -1, "output_tokens": 5, "cost_usd": "NaN", "cache_read_tokens": 1e300}, "usage {model:m,output_tokens:5}")
	f("claude_code.tool_decision", kv{"decision": "accept", "tool_use_id": "c"}, "tool.requested {tool:{name:t,call_id:c}}")
	f("claude_code.tool_decision", kv{"decision": "reject", "source": "config"}, "tool.denied {tool:{name:t},by:policy}")
	f("claude_code.tool_decision", kv{"decision": "reject", "source": "hook"}, "tool.denied {tool:{name:t},by:runtime}")
	f("claude_code.tool_decision", kv{"decision": "reject", "source": "user_reject"})
	f("claude_code.tool_result", kv{"success": "false", "error_type": "ShellError", "duration_ms": "7"}, "tool.failed {tool:{name:t},error:{type:ShellError},duration_ms:7}")
	f("claude_code.user_prompt", nil)
	f("api_request", kv{"input_tokens": 1}) // of an unknown program

	f("codex.sse_event", kv{"event.kind": "response.completed"})
	f("codex.tool_decision", kv{"decision": "approved_for_session"}, "tool.requested {tool:{name:t}}")
	f("codex.tool_decision", kv{"decision": "denied", "source": "Config"}, "tool.denied {tool:{name:t},by:policy}")
	f("codex.tool_decision", kv{"decision": "denied", "source": "AutomatedReviewer"}, "tool.denied {tool:{name:t},by:runtime}")

	f("gemini_cli.config", nil, "session.started {client:{name:gemini-cli},model:m}")
	f("gemini_cli.api_response", kv{"input_token_count": 100, "output_token_count": 5, "thoughts_token_count": 3, "cached_content_token_count": 20},
		"usage {model:m,input_tokens:100,output_tokens:8,cache_read.input_tokens:20}")
	f("gemini_cli.tool_call", kv{"success": true, "duration_ms": 3}, "tool.completed {tool:{name:t},duration_ms:3}")
	f("gemini_cli.tool_call", kv{"success": false}, "tool.failed {tool:{name:t},error:{type:tool_error}}")
	f("gemini_cli.tool_call", kv{"success": false, "error_type": "policy_violation"}, "tool.denied {tool:{name:t},by:policy}")
	f("gemini_cli.tool_call", kv{"success": false, "decision": "reject"})

	// Gemini reports each request a second time in this record.
	details := logRecord("gen_ai.client.inference.operation.details", kv{keyInput: 1})
	wantEvents(t, mapBoth(t, logs(kv{"service.name": "gemini-cli"}, details)), typeAndData)
}

// Covers R1203.
func TestPlacesOfTheName(t *testing.T) {
	usage := kv{"output_tokens": 1}
	inBody, inField := logRecord("api_request", usage), logRecord("", usage)
	inBody.Body, inField.EventName = anyValue("claude_code.api_request"), "claude_code.api_request"
	agent := func(e Event) string { return e.Agent }
	wantEvents(t, mapBoth(t, logs(kv{"service.name": "renamed"}, inBody, inField)), agent, "claude-code", "claude-code")
	wantEvents(t, mapBoth(t, logs(kv{"service.name": "claude-code"}, logRecord("api_request", usage))), agent, "claude-code")
}

// Covers R1206.
func TestIDsOfLogRecords(t *testing.T) {
	call := func(arguments string) *logspb.LogRecord {
		return logRecord("gemini_cli.tool_call", kv{"function_name": "t", "function_args": arguments})
	}
	later, reordered, elsewhere := call("a"), call("a"), call("a")
	later.TimeUnixNano++
	slices.Reverse(reordered.Attributes)
	elsewhere.Attributes = append(attributes{}.with(kv{"session.id": "other"}), elsewhere.Attributes...)
	ids := map[string]bool{}
	batch := mapBoth(t, logs(nil, call("a"), call("b"), elsewhere, later))
	for _, e := range batch.Events {
		ids[e.ID] = true
	}
	if len(ids) != 4 {
		t.Errorf("4 records have %d ids", len(ids))
	}
	id := func(e Event) string { return e.ID }
	wantEvents(t, mapBoth(t, logs(nil, reordered)), id, batch.Events[0].ID)

	approval := func(source string) Result {
		return mapBoth(t, logs(nil, logRecord("codex.tool_decision", kv{"tool_name": "t", "call_id": "c", "decision": "approved", "source": source})))
	}
	wantEvents(t, approval("User"), id, approval("Config").Events[0].ID)
}

// Covers R1208.
func TestResourceAttributesDescribeTheEvents(t *testing.T) {
	f := func(resource kv, want string) {
		t.Helper()
		wantEvents(t, mapBoth(t, logs(resource, logRecord("codex.conversation_starts", kv{"user.email": "a@b.example"}))), func(e Event) string {
			text := decode[kv](t, e.AppendJSON(nil, "s", 0))
			return fmt.Sprint(text[aep.AttrProject], " ", text[aep.AttrPerson], " ", text["source"])
		}, want)
	}
	f(nil, "<nil> <nil> aep:///agent/codex")
	f(kv{"sluice.project": "p", "vcs.repository.name": "r", "sluice.person": "ann", "user.name": "u", "host.name": "h"}, "p ann aep://h/agent/codex")
	f(kv{"vcs.repository.name": "r", "service.namespace": "n", "user.name": "u", "enduser.id": "e"}, "r u aep:///agent/codex")
	f(kv{"service.namespace": "n", "enduser.id": "e", "process.owner": "o", "host.name": "Ann's Mac/2"}, "n e aep://Ann%27s%20Mac%2F2/agent/codex")
	f(kv{"user.email": "a@b.example", "sluice.person": "a@b.example", "process.owner": "o"}, "<nil> o aep:///agent/codex")
}

// Covers R1212.
func TestTimesOfLogRecords(t *testing.T) {
	start := func(at, observed uint64, timestamp string) *logspb.LogRecord {
		r := logRecord("codex.conversation_starts", kv{"event.timestamp": timestamp})
		r.TimeUnixNano, r.ObservedTimeUnixNano = at, observed
		return r
	}
	const timestamp = "2027-01-15T08:00:00.002Z"
	r := mapBoth(t, logs(nil, start(nanos(3), nanos(9), timestamp), start(0, nanos(9), timestamp), start(0, nanos(1), "soon")))
	wantEvents(t, r, func(e Event) string { return e.Time.Format("05.000") }, "00.001", "00.002", "00.003")

	before := time.Now().Truncate(time.Second)
	_, bodies := encode(t, logs(nil, start(0, 0, "")))
	first, retry := mustMap(t, Logs, JSON, bodies[JSON]).Events[0], mustMap(t, Logs, JSON, bodies[JSON]).Events[0]
	if first.Time.Before(before) || first.ID != retry.ID {
		t.Errorf("without a time: %+v, then %+v", first, retry)
	}
}

// Covers R1213.
func TestModelRequestsAreReportedWithTheirStatus(t *testing.T) {
	r := mapBoth(t, logs(nil,
		logRecord("codex.api_request", kv{keyStatus: "200"}),
		logRecord("codex.api_request", kv{keyStatus: 429}),
		logRecord("codex.api_request", kv{"error.message": "refused"}),
		logRecord("codex.sse_event", kv{"event.kind": "response.completed", "error.message": "cut"}),
		logRecord("codex.api_request", kv{keyStatus: 404, "endpoint": "/models"}),
	))
	var got []string
	for _, q := range r.Requests {
		got = append(got, fmt.Sprint(q.Agent, " ", q.Session, " ", q.Failed, " ", q.Status))
	}
	want := []string{"codex s false 200", "codex s true 429", "codex s true 0", "codex s true 0"}
	if !slices.Equal(got, want) || len(r.Events) != 0 || r.Dropped != 5 {
		t.Errorf("got %q of %+v", got, r)
	}
}

// Covers R1206.
func TestIDsConfirmNoGuess(t *testing.T) {
	call := func(members kv) *logspb.LogRecord {
		members["tool_name"] = "t"
		return logRecord("codex.tool_result", members)
	}
	id := func(e Event) string { return e.ID }
	ls := kv{"arguments": "ls", "output": "a", "user.email": "a@b.example"}
	want := mapBoth(t, logs(nil, call(ls))).Events[0].ID
	wantEvents(t, mapBoth(t, logs(nil, call(kv{"arguments": "pwd"}))), id, want)
	wantEvents(t, mapBoth(t, logs(nil, call(ls), call(ls))), id, want, want)
	for _, key := range []string{"event.timestamp", "event.sequence", "request_id", "prompt_id", "duration_ms", "call_id"} {
		if mapBoth(t, logs(nil, call(kv{key: "1"}))).Events[0].ID == want {
			t.Errorf("%s does not tell records apart", key)
		}
	}
}

// The records are those of Codex 0.177.3 on its WebSocket transport.
// Covers R2895.
func TestWarmUpIsNotCounted(t *testing.T) {
	completed := func(input, output any) *logspb.LogRecord {
		return logRecord("codex.sse_event", kv{
			"conversation.id": "c", "event.kind": "response.completed", "input_token_count": input, "output_token_count": output,
		})
	}
	r := mapBoth(t, logs(kv{"service.name": "codex_exec"}, completed("900", "0"), completed(900, 0), completed("1000", "10")))
	wantEvents(t, r, typeAndData, "usage {input_tokens:1000,output_tokens:10}")
	if r.Dropped != 2 || r.Rejected != 0 {
		t.Errorf("%+v", r)
	}
}
