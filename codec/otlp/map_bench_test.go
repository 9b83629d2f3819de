package otlp

import (
	"fmt"
	"strings"
	"testing"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// BenchmarkMap maps batches of the SDKs' default size. Each record has a dozen
// attributes that are not copied, as real ones do.
func BenchmarkMap(b *testing.B) {
	const count = 512
	rest := kv{}
	for i := range 12 {
		rest[fmt.Sprint("other.attribute.", i)] = strings.Repeat("x", 24)
	}
	var records []*logspb.LogRecord
	var mapped, dropped []*tracepb.Span
	for i := range count {
		r := logRecord("claude_code.api_request", kv{"model": "m", "input_tokens": i, "output_tokens": 80, "cost_usd": 0.01})
		s := turn()[i%5]
		s.TraceId[0] = byte(i / 5)
		r.Attributes, s.Attributes = attributes(r.Attributes).with(rest), attributes(s.Attributes).with(rest)
		records, mapped, dropped = append(records, r), append(mapped, s), append(dropped, spanRecord(byte(i), 1, "", 0, 1, rest))
	}
	for _, c := range []struct {
		name   string
		export proto.Message
	}{{"logs", logs(nil, records...)}, {"spans", traces(nil, mapped...)}, {"dropped", traces(nil, dropped...)}} {
		signal, bodies := encode(b, c.export)
		for encoding, name := range [...]string{Protobuf: "protobuf", JSON: "json"} {
			b.Run(c.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				b.SetBytes(int64(len(bodies[encoding])))
				for b.Loop() {
					if r, err := Map(signal, Encoding(encoding), bodies[encoding]); err != nil || r.Rejected > 0 {
						b.Fatal(err, r.Message)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/record")
			})
		}
	}
}
