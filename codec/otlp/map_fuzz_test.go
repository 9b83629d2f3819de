package otlp

import (
	"strings"
	"testing"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

func FuzzProtobuf(f *testing.F) { fuzzDecoder(f, Protobuf) }

func FuzzJSON(f *testing.F) { fuzzDecoder(f, JSON) }

// fuzzDecoder checks that any body is refused or gives valid events, with the
// same ids in a retry.
func fuzzDecoder(f *testing.F, encoding Encoding) {
	_, spans := encode(f, traces(kv{"service.name": "app"}, turn()...))
	_, records := encode(f, logs(kv{"host.name": "h"},
		logRecord("claude_code.api_request", kv{"input_tokens": 1, "cost_usd": 0.5, "nested": kv{"a": true}}),
		logRecord("codex.tool_result", kv{"tool_name": "t", "success": false})))
	f.Add(spans[encoding])
	f.Add(records[encoding])
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, signal := range []Signal{Logs, Traces} {
			r, err := Map(signal, encoding, body)
			if err != nil {
				continue
			}
			checkEvents(t, r)
			if len(r.Events) < r.Mapped || len(r.Events) > 2*r.Mapped || (r.Rejected > 0) != (r.Message != "") {
				t.Errorf("the counts disagree: %+v", r)
			}
			ids := map[string]bool{}
			for _, e := range r.Events {
				ids[e.ID] = true
			}
			for _, e := range mustMap(t, signal, encoding, body).Events {
				if !ids[e.ID] {
					t.Errorf("a retry has the new id %s", e.ID)
				}
			}
		}
	})
}

// FuzzMapper puts a value into each attribute that the mapper reads, and builds
// a trace of any shape. The encodings must agree, and the events be valid.
func FuzzMapper(f *testing.F) {
	f.Add("name", 1.5, []byte{2, 1, 2, 0, 1, 3, 1, 1, 1, 9, 1, 0, 0, 0, 9})
	f.Add("\x00\"é@", -1.0, []byte{1, 2, 0, 0, 0, 2, 1, 0, 5, 1, 3, 3, 2, 0, 0})
	f.Fuzz(func(t *testing.T, text string, number float64, shape []byte) {
		text = strings.ToValidUTF8(text, "?")
		resource := kv{"service.name": text, "host.name": text, "sluice.project": text, "sluice.person": text}
		var records []*logspb.LogRecord
		for _, tool := range tools {
			for name, rules := range tool.records {
				for _, r := range rules {
					members := kv{tool.session: text, tool.model: text, tool.toolName: text, tool.callID: text, r.errorType: text}
					for _, key := range append([]string{r.duration, r.dollars, r.cacheRead}, append(r.output, r.input...)...) {
						members[key] = number
					}
					for key, values := range r.when {
						members[key] = values[0]
					}
					records = append(records, logRecord(name, members))
				}
			}
		}
		mapBoth(t, logs(resource, records...))

		var spans []*tracepb.Span
		for ; len(shape) >= 5 && len(spans) < 32; shape = shape[5:] {
			operation := [...]string{"invoke_agent", "execute_tool", "chat", ""}[shape[2]%4]
			spans = append(spans, spanRecord(shape[0]%8, shape[1]%8, operation, float64(shape[3]), float64(shape[4]),
				kv{keyInput: number, "operation.cost": number, "gen_ai.tool.name": text, "gen_ai.conversation.id": text}))
		}
		r := mapBoth(t, traces(resource, spans...))
		seen := map[string]bool{"": true}
		for _, e := range r.Events {
			if seen[e.ID] || !seen[e.Cause] {
				t.Errorf("%s repeats an id or precedes its cause", typeAndRun(e))
			}
			seen[e.ID] = true
		}
		if r.Mapped+r.Dropped+r.Rejected != len(spans) {
			t.Errorf("%d spans count as %d, %d and %d", len(spans), r.Mapped, r.Dropped, r.Rejected)
		}
	})
}
