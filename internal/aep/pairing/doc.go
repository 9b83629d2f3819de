// Package pairing says which session names stand for the same work.
//
// A tool's session ID can appear under several names:
//
//   - ID, from the adapter. This is the first part.
//   - ID.2, ID.3 and so on, the further parts: an ended session goes on under the next.
//   - ID.otel, the twin, from the tool's own OpenTelemetry export.
//
// A twin and the parts report the same tokens. The relay's totals count them once (R2302),
// and clients show them as one row (R1246). A part also inherits its owner (R1713). All of
// them read names here, or a pair would be one row that counts twice. The board's twins.mjs
// repeats the rule in JavaScript, and its testdata/derived.json holds the relay and both
// clients to the same cases.
//
// Thread rule: any goroutine.
package pairing
