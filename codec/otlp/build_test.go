package otlp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

type kv = map[string]any

func (a attributes) with(members kv) attributes {
	for _, key := range slices.Sorted(maps.Keys(members)) {
		a = append(a, &commonpb.KeyValue{Key: key, Value: anyValue(members[key])})
	}
	return a
}

func anyValue(value any) *commonpb.AnyValue {
	v := new(commonpb.AnyValue)
	switch value := value.(type) {
	case string:
		v.Value = &commonpb.AnyValue_StringValue{StringValue: value}
	case bool:
		v.Value = &commonpb.AnyValue_BoolValue{BoolValue: value}
	case int:
		v.Value = &commonpb.AnyValue_IntValue{IntValue: int64(value)}
	case float64:
		v.Value = &commonpb.AnyValue_DoubleValue{DoubleValue: value}
	case []byte:
		v.Value = &commonpb.AnyValue_BytesValue{BytesValue: value}
	case kv:
		v.Value = &commonpb.AnyValue_KvlistValue{KvlistValue: &commonpb.KeyValueList{Values: attributes{}.with(value)}}
	}
	return v
}

// nanos returns a time that is ms milliseconds into the tests' day.
func nanos(ms float64) uint64 { return 1_800_000_000e9 + uint64(ms*1e6) }

// logRecord returns a record of the session "s".
func logRecord(name string, members kv) *logspb.LogRecord {
	return &logspb.LogRecord{
		TimeUnixNano: nanos(0),
		Attributes:   attributes{}.with(members).with(kv{"event.name": name, "session.id": "s", "conversation.id": "s"}),
	}
}

func logs(resource kv, records ...*logspb.LogRecord) proto.Message {
	return &logspb.LogsData{ResourceLogs: []*logspb.ResourceLogs{{
		Resource:  &resourcepb.Resource{Attributes: attributes{}.with(resource)},
		ScopeLogs: []*logspb.ScopeLogs{{LogRecords: records}},
	}}}
}

// testTrace is the trace of every spanRecord.
var testTrace = strings.Repeat("ab", 16)

// spanRecord returns a span. Parent 0 makes it a root.
func spanRecord(id, parent byte, operation string, startMS, endMS float64, members kv) *tracepb.Span {
	s := &tracepb.Span{
		TraceId: bytes.Repeat([]byte{0xab}, 16), SpanId: []byte{7: id},
		StartTimeUnixNano: nanos(startMS), EndTimeUnixNano: nanos(endMS),
		Attributes: attributes{}.with(members).with(kv{"gen_ai.operation.name": operation}),
	}
	if parent != 0 {
		s.ParentSpanId = []byte{7: parent}
	}
	return s
}

func traces(resource kv, spans ...*tracepb.Span) proto.Message {
	return &tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource:   &resourcepb.Resource{Attributes: attributes{}.with(resource)},
		ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}},
	}}}
}

var base64ID = regexp.MustCompile(`"(traceId|spanId|parentSpanId)":\s*"([^"]*)"`)

// encode returns an export's signal, and its body in each encoding.
func encode(t testing.TB, export proto.Message) (Signal, [2][]byte) {
	t.Helper()
	binary, err := proto.Marshal(export)
	text, textErr := protojson.MarshalOptions{UseEnumNumbers: true}.Marshal(export)
	if err := cmp.Or(err, textErr); err != nil {
		t.Fatal(err)
	}
	text = base64ID.ReplaceAllFunc(text, func(member []byte) []byte {
		m := base64ID.FindSubmatch(member)
		id, _ := base64.StdEncoding.DecodeString(string(m[2]))
		return fmt.Appendf(nil, "%q:%q", m[1], hex.EncodeToString(id))
	})
	signal := Logs
	if _, ok := export.(*tracepb.TracesData); ok {
		signal = Traces
	}
	return signal, [2][]byte{Protobuf: binary, JSON: text}
}

// mapBoth maps an export in both encodings, and checks that the results agree.
func mapBoth(t *testing.T, export proto.Message) Result {
	t.Helper()
	signal, bodies := encode(t, export)
	binary, text := mustMap(t, signal, Protobuf, bodies[Protobuf]), mustMap(t, signal, JSON, bodies[JSON])
	if !reflect.DeepEqual(binary, text) {
		t.Fatalf("the encodings differ:\nprotobuf %+v\nJSON     %+v", binary, text)
	}
	return binary
}

func mustMap(t *testing.T, signal Signal, encoding Encoding, body []byte) Result {
	t.Helper()
	r, err := Map(signal, encoding, body)
	if err != nil {
		t.Fatal(err)
	}
	checkEvents(t, r)
	return r
}

func decode[T any](t testing.TB, text []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

// wantEvents compares what show makes of each event.
func wantEvents(t *testing.T, r Result, show func(Event) string, want ...string) {
	t.Helper()
	var got []string
	for _, e := range r.Events {
		got = append(got, show(e))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

var shorten = strings.NewReplacer("x.sluice.usage.reported", "usage", "gen_ai.usage.", "", "gen_ai.request.", "",
	`"`, "", testTrace, "trace", "00000000000000", "span")

func typeAndData(e Event) string { return shorten.Replace(e.Type + " " + string(e.Data)) }

func typeAndRun(e Event) string { return shorten.Replace(e.Type + " " + e.Run) }

func marshal(t testing.TB, export proto.Message) []byte {
	t.Helper()
	body, err := proto.Marshal(export)
	if err != nil {
		t.Fatal(err)
	}
	return body
}
