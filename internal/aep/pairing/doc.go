// Package pairing says which session names stand for the same work.
//
// # The problem
//
// A coding tool can report its work twice: through the adapter, and through its own
// OpenTelemetry export. Both report the same tokens. The relay's totals must count them once
// (R2302), and clients must show them as one row (R1246). If the relay and a client paired
// names differently, a pair could be one row that counts twice. So all of them use this package.
//
// # How it works
//
// A tool's session ID can appear under several names:
//
//	adapter -------> ID, ID.2, ID.3, ...   the parts
//	OpenTelemetry -> ID.otel               the paired OpenTelemetry session
//
// A session that has ended and is resumed goes on as the next part, which also inherits the
// owner (R1713). [Find] pairs a name like this:
//
//	if the name ends in .otel: it is not a part
//	if NAME.otel exists: it is the first part of NAME
//	if the name is ID.N and ID.otel exists: it is part N of ID
//
// # An ID that ends in a number
//
// A tool's own ID may look like a part, such as job.2. That is why the whole name is tried first.
//
// # Invariants
//
// The board's pairs.mjs repeats the rule in JavaScript. Its testdata/derived.json holds the
// relay and both clients to the same cases.
//
// Any goroutine may call this package.
package pairing
