package otlp

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func jsonSpans(spans string) []byte {
	return []byte(`{"resourceSpans":[{"scopeSpans":[{"spans":[` + spans + `]}]}]}`)
}

// embed wraps content in messages, from the innermost field number outwards.
func embed(content []byte, numbers ...protowire.Number) []byte {
	for _, number := range numbers {
		content = protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	return content
}

// Covers R1200.
func TestJSONExportIsReadLeniently(t *testing.T) {
	body := ` {"future":[1],"resourceSpans":[{"scopeSpans":[{"scope":null,"spans":[{
		"traceId":"ABABABABABABABABABABABABABABABAB","spanId":"0000000000000001","parentSpanId":"","kind":3,"future":{"a":[]},
		"startTimeUnixNano":1800000000000000000,"endTimeUnixNano":"1800000000005000000","status":{"code":"STATUS_CODE_OK"},"name":null,
		"attributes":[{"value":{"stringValue":"ch\u0061t"},"k\u0065y":"gen_ai.operation.name"},{"key":"empty","value":{}},
		{"key":"huge","value":{"intValue":1e21}},{"key":"nan","value":{"doubleValue":"NaN"}},
		{"key":"gen_ai.usage.input_tokens","value":{"intValue":1e1}},{"key":"gen_ai.usage.output_tokens","value":{"intValue":"1"}}]}]}],
		"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"app"}}]}}]} `
	line := func(e Event) string { return string(e.AppendJSON(nil, e.Session, 1)) }
	wantEvents(t, mustMap(t, Traces, JSON, []byte(body)), line, line(mapSpans(t, spanRecord(1, 0, "chat", 0, 5, someTokens)).Events[0]))
}

// Covers R1200.
func TestProtobufExportIsReadLeniently(t *testing.T) {
	record, _ := proto.Marshal(logRecord("codex.conversation_starts", nil))
	cutPrompt := embed(append(embed([]byte("prompt"), 1), embed([]byte("caf\xc3"), 1, 2)...), 6)
	unknown := embed([]byte("future"), 99)
	resource := embed(append(embed([]byte("host.name"), 1), embed([]byte("h"), 1, 2)...), 1, 1)
	body := embed(slices.Concat(embed(slices.Concat(record, cutPrompt, unknown), 2, 2), unknown, resource), 1)
	wantEvents(t, mustMap(t, Logs, Protobuf, body), func(e Event) string { return e.Host }, "h")
}

// Covers R1201.
func TestBodyThatIsNotOTLPIsRefusedWhole(t *testing.T) {
	f := func(encoding Encoding, body, want string) {
		t.Helper()
		if _, err := Map(Traces, encoding, []byte(body)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%.60q: got %v, want %q", body, err, want)
		}
	}
	f(JSON, secret, "not OTLP traces in JSON")
	f(JSON, " ", "at byte 1")
	f(JSON, `{} `+secret, "text after the object")
	f(JSON, `["`+secret+`"]`, "an object is expected")
	f(JSON, `{"resourceSpans":"`+secret+`"}`, "resourceSpans: an array is expected")
	f(JSON, strings.Repeat("[", 1e5), "deeper than 128")
	f(JSON, `{"resourceSpans":[{"resource":{"attributes":[`+strings.Repeat("{},", maxAttributes)+`{}]}}]}`, "a resource: more than 1024 attributes")
	f(Protobuf, string(embed(bytes.Repeat(embed(nil, 1), maxAttributes+1), 1, 1)), "a resource: more than 1024 attributes")
	f(Protobuf, "\x0a\x7f"+secret, "cut short")
	f(Protobuf, `{"resourceSpans":[]}`, "not OTLP traces in protobuf")
	f(Protobuf, strings.Repeat("\x13", 1e5), "malformed") // nested groups

	for _, signal := range []Signal{Logs, Traces, Metrics} {
		mustMap(t, signal, Protobuf, nil)
		mustMap(t, signal, JSON, []byte("{}"))
	}
	mustMap(t, Metrics, JSON, []byte("not read"))
}

// Unmarshalled whole, each of these bodies takes 40 to 150 times its size.
// Covers R1201.
func TestMappingAnExportTakesBoundedMemory(t *testing.T) {
	const count = 100_000
	many := func(number protowire.Number) []byte { return bytes.Repeat(embed(nil, number), count) }
	nested := embed(nil, 1, 5)
	for range 2000 {
		nested = embed(nested, 1, 5)
	}
	empties := strings.Repeat("{},", count) + "{}"
	for name, body := range map[string][]byte{
		"resources":       many(1),
		"scopes":          embed(many(2), 1),
		"spans":           embed(many(2), 2, 1),
		"attributes":      embed(many(9), 2, 2, 1),
		"span events":     embed(many(11), 2, 2, 1),
		"elements":        embed(many(1), 5, 2, 9, 2, 2, 1),
		"nested arrays":   embed(nested, 2, 9, 2, 2, 1),
		"JSON resources":  []byte(`{"resourceSpans":[` + empties + `]}`),
		"JSON spans":      jsonSpans(empties),
		"JSON attributes": jsonSpans(`{"attributes":[` + empties + `]}`),
		"JSON elements":   jsonSpans(`{"attributes":[{"value":{"arrayValue":{"values":[` + empties + `]}}}]}`),
	} {
		encoding := Protobuf
		if body[0] == '{' {
			encoding = JSON
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Map(Traces, encoding, body)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 1<<20 {
			t.Errorf("%s: %d bytes allocated for %d: %v", name, used, len(body), err)
		}
	}
}

// Covers R1201.
func TestIndexOfSpansIsBounded(t *testing.T) {
	var m mapper
	for i := range maxSpans + 10 {
		m.link(spanID{trace: [16]byte{byte(i), byte(i >> 8), byte(i >> 16)}}, place{}, 0, nil)
	}
	if len(m.nodes) != maxSpans || len(m.order) != maxSpans {
		t.Errorf("%d links, %d sessions", len(m.nodes), len(m.order))
	}
}

// Covers R1202.
func TestRejectedRecordDoesNotStopItsExport(t *testing.T) {
	check := func(r Result, want string) {
		t.Helper()
		if r.Rejected != 1 || r.Mapped != 1 || !strings.HasPrefix(r.Message, "record 2: ") || !strings.Contains(r.Message, want) || strings.Contains(r.Message, secret) {
			t.Errorf("%d mapped, %d rejected: %q, want %q", r.Mapped, r.Rejected, r.Message, want)
		}
	}
	good := logRecord("codex.conversation_starts", nil)
	check(mapBoth(t, logs(nil, good, logRecord("codex.tool_result", nil))), "tool_name is missing")
	check(mapBoth(t, logs(nil, good, &logspb.LogRecord{EventName: "codex.conversation_starts"})), "conversation.id is missing")
	check(mapBoth(t, logs(nil, good, &logspb.LogRecord{Attributes: slices.Repeat(good.Attributes, 400)})), "more than 1024 attributes")
	for want, spoil := range map[string]func(*tracepb.Span){
		"trace id":   func(s *tracepb.Span) { s.TraceId = []byte(secret) },
		"span id":    func(s *tracepb.Span) { s.SpanId = make([]byte, 8) },
		"start time": func(s *tracepb.Span) { s.EndTimeUnixNano = 0 },
	} {
		spans := turn()[:2]
		spoil(spans[1])
		check(mapSpans(t, spans...), want)
	}
	_, bodies := encode(t, turn()[0])
	for bad, want := range map[string]string{
		`{"traceId":"` + secret + `"}`:                               "traceId: an id is not hexadecimal",
		`{"endTimeUnixNano":"` + secret + `"}`:                       "endTimeUnixNano: a number",
		`{"attributes":[{"value":{"intValue":"` + secret + `"}}]}`:   "attributes: a number",
		`{"attributes":[{"value":{"boolValue":"` + secret + `"}}]}`:  "true or false",
		`{"attributes":[{"key":"` + secret + `","value":"` + `x"}]}`: "an object",
	} {
		check(mustMap(t, Traces, JSON, jsonSpans(string(bodies[JSON])+","+bad)), want)
	}
	check(mustMap(t, Traces, Protobuf, embed(append(embed(bodies[Protobuf], 2), embed([]byte("\x0a\x7f"+secret), 2)...), 2, 1)), "malformed")

	record, _ := proto.Marshal(good)
	r, _ := Map(Logs, Protobuf, embed(bytes.Repeat(embed(record, 2), maxRecords+2), 2, 1))
	if len(r.Events) != maxRecords || r.Rejected != 2 || !strings.Contains(r.Message, "more than 16384 records") {
		t.Errorf("%d events, %d rejected: %s", len(r.Events), r.Rejected, r.Message)
	}
}

// Covers R1202.
func TestResponsesReportPartialSuccess(t *testing.T) {
	f := func(got []byte, want string) {
		t.Helper()
		if string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(AppendResponse(nil, Logs, JSON, 0, ""), `{}`)
	f(AppendResponse(nil, Logs, Protobuf, 0, ""), "")
	f(AppendResponse(nil, Logs, JSON, 2, "why"), `{"partialSuccess":{"rejectedLogRecords":"2","errorMessage":"why"}}`)
	f(AppendResponse(nil, Traces, JSON, 2, "why"), `{"partialSuccess":{"rejectedSpans":"2","errorMessage":"why"}}`)
	f(AppendResponse(nil, Traces, Protobuf, 2, "why"), "\x0a\x07\x08\x02\x12\x03why")
	f(AppendStatus(nil, JSON, 401, "why"), `{"code":16,"message":"why"}`)
	f(AppendStatus(nil, Protobuf, 400, "why"), "\x08\x03\x12\x03why")
}

func TestSignalsAndEncodings(t *testing.T) {
	for _, want := range []Signal{Logs, Traces, Metrics} {
		if got, ok := SignalOf("/v1/" + want.String()); !ok || got != want {
			t.Errorf("%v: got %v, %v", want, got, ok)
		}
	}
	text, isText := EncodingOf("Application/JSON ; charset=utf-8")
	binary, isBinary := EncodingOf("application/x-protobuf")
	_, isGRPC := EncodingOf("application/grpc")
	if _, isSignal := SignalOf("/v1/logs/"); isSignal || isGRPC || !isText || !isBinary || text != JSON || binary != Protobuf {
		t.Error("a path or a content type is misread")
	}
}

const secret = "PLANTED"

// planted returns exports with the secret wherever content is known to be, in
// a record for each rule of each tool and in a span for each operation.
func planted() []proto.Message {
	content := kv{"nested": kv{"a": secret}, "bytes": []byte(secret), "error.type": "no file " + secret, "error_type": "/home/" + secret}
	for key := range strings.FieldsSeq(`prompt prompt_text arguments output error function_args tool_parameters tool_input response_text
		user.email user.id process.command_args gen_ai.input.messages gen_ai.output.messages gen_ai.system_instructions
		gen_ai.tool.call.arguments gen_ai.tool.call.result gen_ai.tool.description gen_ai.agent.description exception.message`) {
		content[key] = secret
	}
	var records []*logspb.LogRecord
	for _, t := range tools {
		for name, rules := range t.records {
			for _, r := range rules {
				members := kv{t.toolName: "t"}
				for _, key := range r.output {
					members[key] = 1
				}
				for key, values := range r.when {
					members[key] = strings.Replace(values[0], "*", secret, 1)
				}
				record := logRecord(name, members)
				record.Attributes, record.Body = attributes(record.Attributes).with(content), anyValue(secret)
				records = append(records, record)
			}
		}
	}
	spans := turn()
	for _, s := range spans {
		s.Name, s.TraceState, s.Attributes = secret, secret, attributes(s.Attributes).with(content)
		s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: secret}
		s.Events = []*tracepb.Span_Event{{Name: secret, Attributes: s.Attributes}}
	}
	exports := []proto.Message{traces(content, spans...)}
	content["service.name"], content["session.id"] = "copilot-chat", "s"
	return append(exports, logs(content, records...))
}

// Covers R1207.
func TestNoContent(t *testing.T) {
	for _, export := range planted() {
		r := mapBoth(t, export)
		all := fmt.Sprint(r.Message, r.Requests)
		for _, e := range r.Events {
			all += string(e.AppendJSON(nil, e.Session, 0))
		}
		if strings.Contains(strings.ToUpper(all), secret) || len(r.Events) < 6 || r.Rejected != 0 {
			t.Errorf("%d events, %d rejected: %s", len(r.Events), r.Rejected, all)
		}
	}
}

// Covers R1207.
func TestNamesAreBounded(t *testing.T) {
	long := "\x1b\u202ex" + strings.Repeat("é", 5000)
	call := func(session string) Event {
		return mapBoth(t, traces(kv{"service.name": long, "host.name": long, "sluice.project": long, "sluice.person": long},
			spanRecord(1, 0, "execute_tool", 0, 1, kv{"gen_ai.tool.name": long, "gen_ai.tool.call.id": long, "session.id": session}))).Events[0]
	}
	e, name, owner := call(long+"a"), "x"+strings.Repeat("é", 61), "x"+strings.Repeat("é", 29)
	if e.Agent != name || e.Host != name || e.Subject != name || e.Project != owner || e.Person != owner ||
		len(e.Session) != 32 || e.Session == call(long+"b").Session {
		t.Errorf("%+v", e)
	}
}
