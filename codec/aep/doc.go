// Package aep implements the AEP 0.1 wire format: event validation, filters,
// down-leveling and WebSocket frames. It does no I/O.
//
// A Scanner admits an event in two steps:
//
//   - Scan validates one JSON text in a single pass and records the position of
//     each top-level member. It checks UTF-8, grammar, escapes, numbers,
//     control characters and depth even in values that the relay never reads,
//     because the text is forwarded unchanged.
//   - Event checks the envelope (R100 to R118) on those records and makes the
//     immutable Event: one allocation with the WebSocket frame header, the
//     text as received (R194), and after it the decoded form of the few
//     attributes that were written with escapes.
//
// The package never decodes `data`, never compares events with each other and
// never checks a payload (R115).
//
// Thread rule: a Scanner belongs to one loop and holds scratch that its
// results borrow until the next Scan. Everything else is immutable or pure and
// may be used by any goroutine.
//
// Ownership: text given to Scan is borrowed until the next Scan. An Event owns
// all its bytes; strings and slices it returns are shared and immutable, and
// keep the event's one allocation alive.
//
// Invariants:
//
//   - AEPCODEC-1: input is never modified, and nothing of it is retained by an
//     Event.
//   - AEPCODEC-2: an Event's text is byte for byte what was received, outer
//     white space dropped; if it held CR or LF, all insignificant white space
//     is dropped and nothing else (R194).
//   - AEPCODEC-3: cost is linear in the text, for any text: duplicates are
//     found with a keyed hash, numbers are compared by digits and exponent and
//     never expanded (R114, R117).
//   - AEPCODEC-4: attributes that a filter may see are stored decoded, so that
//     a lookup neither decodes nor allocates (R118).
//
// Rejected designs:
//
//   - Re-encoding events: numbers, order and escapes would change (R194).
//   - Checking the grammar with sonic: it accepts invalid UTF-8, bad escapes
//     and control characters in strings, and does not say where the members
//     are. It is faster only for unusually long events.
//   - Reading or writing frames with sonic: our code is as fast, or faster.
//     Sonic's decoder would also compile code at every start, so the program
//     does not link it.
//
// To compare this package with sonic, run:
//
//	make microbench BENCH=Sonic PKG=./codec/aep
//
// Rule numbers refer to the AEP relay's wire contract.
package aep
