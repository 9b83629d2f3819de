// Package otlp turns OpenTelemetry exports (OTLP/HTTP bodies with logs or
// traces) into AEP events, and encodes the responses. It does no I/O. The relay
// and the adapter both use it.
//
// [Map] reads one record at a time, from protobuf or JSON, into the messages of
// go.opentelemetry.io/proto/otlp. A log record is looked up in the tables of
// tools.go. A span is read by the GenAI semantic conventions or by
// OpenInference's.
//
// What a span means depends on others of its trace, which may be in earlier
// exports. A caller that keeps a [Memory] calls [Decode], [Batch.Map] and, once
// the events are stored, [Batch.Remember]. The spans are put in the order of
// their ends (tree.go), and each gets its usage (count.go, twins.go), session
// and run (trace.go).
//
// Thread rule: any goroutine but a loop, since an export can be large.
//
// Invariants:
//
//   - OTLP-1: a Result and an error hold no text of the export but the listed
//     attributes, and share no memory with it.
//   - OTLP-2: an event's ID depends on its record alone, not on the encoding
//     or on the other records of the export.
//   - OTLP-3: time is n log n in the body. Memory is one record, the events and
//     an index of the spans, each with a fixed limit.
//   - OTLP-4: whether a span's usage counts depends only on spans that ended
//     before it, even if the export has later ones. Twins are the exception.
//
// Rejected designs:
//
//   - Unmarshalling a whole export: two bytes of an empty span become 300.
//   - protojson: it reads ids as base64, and OTLP writes them in hexadecimal.
//   - Decoding JSON into structs with sonic: it decodes all of a list before a
//     limit can refuse it, and merges repeated members. It is also hardly faster
//     than our iterators. So sonic only finds the ends of long values here.
//   - Finding twins by gen_ai.response.id: LangChain's spans lack it.
//   - The collector packages, for the responses: they import gRPC.
//
// To compare the two decoders, and to time the mapping of whole exports, run:
//
//	make microbench BENCH='Sonic|MapRecorded' PKG=./codec/otlp
//
// Rule numbers refer to docs/protocols/otlp.md.
package otlp
