package otlp

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// loneRequest returns a request of 10 input tokens, in a trace of its own.
func loneRequest(trace int, startMS, endMS float64, more kv) *tracepb.Span {
	members := maps.Clone(someTokens)
	maps.Copy(members, more)
	s := spanRecord(1, 0, "chat", startMS, endMS, members)
	binary.BigEndian.PutUint64(s.TraceId, uint64(trace))
	return s
}

func inScope(name string, spans ...*tracepb.Span) *tracepb.ScopeSpans {
	return &tracepb.ScopeSpans{Scope: &commonpb.InstrumentationScope{Name: name}, Spans: spans}
}

func ofOneResource(scopes ...*tracepb.ScopeSpans) *tracepb.TracesData {
	return &tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: scopes}}}
}

// Covers R4955.
func TestTwinsCountOnce(t *testing.T) {
	f := func(name string, want int, scopes ...*tracepb.ScopeSpans) {
		t.Helper()
		if r := mapBoth(t, ofOneResource(scopes...)); len(r.Events) != want || r.Mapped != want {
			t.Errorf("%s: %d events of %d records, want %d", name, len(r.Events), r.Mapped, want)
		}
	}
	traceCount := 0
	request := func(start, end float64, more kv) *tracepb.Span {
		traceCount++
		return loneRequest(traceCount, start, end, more)
	}
	chat := func(id, parent byte, start, end float64) *tracepb.Span {
		return spanRecord(id, parent, "chat", start, end, someTokens)
	}
	outer := inScope("framework", request(0, 60, nil))
	f("two traces", 1, outer, inScope("client", request(5, 55, nil)))
	f("one trace", 1, inScope("framework", chat(2, 1, 0, 60)), inScope("client", chat(3, 1, 5, 55)))
	f("one scope", 2, inScope("client", request(0, 60, nil), request(5, 55, nil)))
	f("one scope in two lists", 2, outer, inScope("framework", request(5, 55, nil)))
	f("in turn", 2, outer, inScope("client", request(60, 90, nil)))
	f("other input", 2, outer, inScope("client", request(5, 55, kv{keyInput: 11})))
	f("other output", 2, outer, inScope("client", request(5, 55, kv{keyOutput: 2})))
	f("only one has a twin", 2, outer, inScope("client", request(5, 55, nil), request(6, 56, nil)))
	f("a short call within a long one", 2,
		inScope("framework", request(0, 60, nil), request(52, 62, nil)),
		inScope("client", request(1, 50, nil), request(53, 58, nil)))
	f("nested pairs side by side", 2,
		inScope("framework", chat(2, 1, 0, 60), chat(3, 1, 0, 61)),
		inScope("client", chat(4, 3, 5, 54), chat(5, 2, 5, 55)))
	costOnly := kv{"operation.cost": 0.5}
	f("no counts", 2,
		inScope("framework", spanRecord(2, 1, "chat", 0, 60, costOnly)),
		inScope("client", spanRecord(3, 1, "chat", 5, 55, costOnly)))

	const crowd = 3 * maxTwinCandidates
	f("a crowd", crowd, parallelTwins(crowd)...)

	apart := ofOneResource(outer)
	apart.ResourceSpans = append(apart.ResourceSpans, ofOneResource(inScope("client", request(5, 55, nil))).ResourceSpans...)
	if r := mapBoth(t, apart); len(r.Events) != 2 {
		t.Errorf("two resources: %d events", len(r.Events))
	}
}

// parallelTwins returns equal calls that all overlap, each in two scopes.
func parallelTwins(count int) []*tracepb.ScopeSpans {
	framework, client := inScope("framework"), inScope("client")
	for i := range count {
		framework.Spans = append(framework.Spans, loneRequest(2*i, 0, 60, nil))
		client.Spans = append(client.Spans, loneRequest(2*i+1, 5, 55, nil))
	}
	return []*tracepb.ScopeSpans{framework, client}
}

// Covers R4955.
func TestWhichTwinCounts(t *testing.T) {
	f := func(a, b *tracepb.Span, want string) {
		t.Helper()
		scopes := []*tracepb.ScopeSpans{inScope("a", a), inScope("b", b)}
		for range 2 {
			show := func(e Event) string { return e.Session + " " + typeAndData(e) }
			wantEvents(t, mapBoth(t, ofOneResource(scopes...)), show, want)
			slices.Reverse(scopes)
		}
	}
	named := func(session string) kv { return kv{"session.id": session} }
	const plain = " usage {input_tokens:10,output_tokens:1}"
	f(loneRequest(1, 5, 55, named("talk")), loneRequest(2, 0, 60, nil), "talk"+plain)
	f(loneRequest(1, 0, 60, named("long")), loneRequest(2, 5, 61, named("short")), "long"+plain)
	f(loneRequest(1, 0, 60, named("talk")), loneRequest(2, 5, 55, kv{keyModel: "m", keyCacheRead: 3, keyCacheWrite: 2, "operation.cost": 0.5}),
		"talk usage {model:m,input_tokens:10,output_tokens:1,cost:{total:0.5,currency:USD},cache_read.input_tokens:3,cache_creation.input_tokens:2}")
}

// Covers R2330 and R4955.
func TestTwinsAcrossExports(t *testing.T) {
	framework, client := inScope("framework", loneRequest(1, 0, 60, nil)), inScope("client", loneRequest(2, 5, 55, nil))
	f := func(name string, want int64, exports ...*tracepb.TracesData) {
		t.Helper()
		r := newReceiver(t)
		for _, export := range exports {
			r.store(Protobuf, marshal(t, export))
		}
		if got := r.tally().input; got != want {
			t.Errorf("%s: got %d tokens, want %d", name, got, want)
		}
	}
	both := ofOneResource(framework, client)
	f("together, then repeated", 10, both, both, ofOneResource(client), ofOneResource(framework))
	f("apart", 20, ofOneResource(client), ofOneResource(framework))
}

// BenchmarkTwins maps the worst case for the search, up to the largest export.
func BenchmarkTwins(b *testing.B) {
	for _, count := range []int{maxRecords / 16, maxRecords} {
		body := marshal(b, ofOneResource(parallelTwins(count/2)...))
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				if r, err := Map(Traces, Protobuf, body); err != nil || r.Mapped != count/2 {
					b.Fatal(err, r.Mapped)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/record")
		})
	}
}
