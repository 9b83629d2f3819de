package otlp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/bytedance/sonic"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"

	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// recordedBatch repeats the records of a real tool, up to the SDKs' default batch.
type recordedBatch struct {
	name    string
	signal  Signal
	records [][]byte
}

func recordedBatches(b *testing.B) []recordedBatch {
	spans, err := os.ReadFile("testdata/vercel.ndjson")
	if err != nil {
		b.Fatal(err)
	}
	batches := []recordedBatch{
		{"claude", Logs, recordedLogs(b, "claude-code-2.1.358-logs.json")},
		{"codex", Logs, recordedLogs(b, "codex-0.177.3-logs.json")},
		{"vercel", Traces, bytes.Split(bytes.TrimSpace(spans), []byte("\n"))},
	}
	for i := range batches {
		batch := &batches[i]
		for j := 0; len(batch.records) < 512; j++ {
			batch.records = append(batch.records, batch.records[j])
		}
	}
	return batches
}

func recordedLogs(b *testing.B, file string) (records [][]byte) {
	type export struct {
		ResourceLogs []struct {
			ScopeLogs []struct{ LogRecords []json.RawMessage }
		}
	}
	for _, group := range decode[export](b, outside.Read(b, "agents/payloads/otlp/"+file)).ResourceLogs {
		for _, scope := range group.ScopeLogs {
			for _, record := range scope.LogRecords {
				compact, _ := json.Marshal(record) // it was just decoded
				records = append(records, compact)
			}
		}
	}
	return records
}

func BenchmarkMapRecorded(b *testing.B) {
	for _, batch := range recordedBatches(b) {
		names := jsonNames[batch.signal]
		records := bytes.Join(batch.records, []byte(","))
		body := fmt.Appendf(nil, `{%q:[{%q:[{%q:[%s]}]}]}`, names.groups, names.scopes, names.records, records)
		b.Run(batch.name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(body)))
			for b.Loop() {
				mapped, err := Map(batch.signal, JSON, body)
				if err != nil || mapped.Mapped == 0 {
					b.Fatal(err, mapped.Message)
				}
			}
		})
	}
}

// BenchmarkSonicAttributes decodes the attributes of 512 records. Sonic's side is
// the best that it could do: it has no limit, and none of our rules for repeated members.
func BenchmarkSonicAttributes(b *testing.B) {
	ours := func(record []byte) error {
		return eachMember(record, func(name, value []byte) (err error) {
			if string(name) == "attributes" {
				_, err = decodeAttributes(value)
			}
			return err
		})
	}
	api := sonic.Config{CaseSensitive: true, CopyString: true}.Froze()
	var wire struct {
		Attributes []attributeWire `json:"attributes"`
	}
	theirs := func(record []byte) error {
		clear(wire.Attributes)
		err := api.Unmarshal(record, &wire)
		var list attributes
		for i := range wire.Attributes {
			list = append(list, wire.Attributes[i].message())
		}
		if len(list) == 0 {
			return errArray
		}
		return err
	}
	for _, batch := range recordedBatches(b) {
		run := func(way string, read func([]byte) error) {
			_ = read(batch.records[0]) // sonic compiles at first use
			b.Run(batch.name+"/json="+way, func(b *testing.B) {
				for b.Loop() {
					for _, record := range batch.records {
						if err := read(record); err != nil {
							b.Fatal(err)
						}
					}
				}
			})
		}
		run("ours", ours)
		run("sonic", theirs)
	}
}

type attributeWire struct {
	Key   string `json:"key"`
	Value struct {
		String  *string                `json:"stringValue"`
		Bool    *bool                  `json:"boolValue"`
		Integer sonic.NoCopyRawMessage `json:"intValue"`
	} `json:"value"`
}

func (a *attributeWire) message() *commonpb.KeyValue {
	v := new(commonpb.AnyValue)
	switch {
	case a.Value.String != nil:
		v.Value = &commonpb.AnyValue_StringValue{StringValue: *a.Value.String}
	case a.Value.Bool != nil:
		v.Value = &commonpb.AnyValue_BoolValue{BoolValue: *a.Value.Bool}
	case a.Value.Integer != nil:
		n, _ := decodeInteger(a.Value.Integer)
		v.Value = &commonpb.AnyValue_IntValue{IntValue: n}
	}
	return &commonpb.KeyValue{Key: a.Key, Value: v}
}
