// Package otlp turns OpenTelemetry exports (OTLP/HTTP bodies with logs or
// traces) into AEP events, and encodes the responses. It does no I/O and keeps
// no state between exports. The relay and the adapter both use it.
//
// [Map] reads one record at a time, from protobuf or JSON, into the messages of
// go.opentelemetry.io/proto/otlp. A log record is looked up in the tables of
// tools.go. A span is read by the GenAI semantic conventions.
//
// Thread rule: any goroutine but a loop, since an export can be large.
//
// Invariants:
//
//   - OTLP-1: a Result and an error hold no text of the export but the listed
//     attributes, and share no memory with it.
//   - OTLP-2: an event's ID depends on its record alone, not on the encoding
//     or on the other records of the export.
//   - OTLP-3: time is linear in the body. Memory is one record, the events and
//     an index of the spans, each with a fixed limit.
//
// Rejected designs:
//
//   - Unmarshalling a whole export: two bytes of an empty span become 300.
//   - protojson: it reads ids as base64, and OTLP writes them in hexadecimal.
//   - The collector packages, for the responses: they import gRPC.
//
// Rule numbers refer to docs/protocols/otlp.md.
package otlp
