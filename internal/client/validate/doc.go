// Package validate checks files of events against the AEP 0.1 envelope rules,
// and reports each violation with its location.
//
// A file has one JSON text per line (NDJSON), ending in LF or CRLF; blank lines
// are skipped (R74). A file that is a single multi-line object is one event. An
// array is rejected (R75) with advice on converting it.
//
// Errors are lines that a relay refuses: invalid JSON (R70, R80), an oversized
// line (R76) or an invalid envelope (R100 to R114). Warnings are accepted but
// probably unintended: a duplicate (R161), or a seq or epoch that decreases
// (R162). Payloads are not checked (R115).
//
// The envelope check is the relay's own, codec/aep, so the two cannot differ.
// This package only reads, counts and remembers events.
//
//   - VALIDATE-1: memory is bounded by a few times the line limit, plus
//     2*recentCount entries per kind of warning. Duplicates further apart go
//     unnoticed.
//   - VALIDATE-2: each line is reported at once, and at most once as an error.
//
// Thread rule: a Checker belongs to one goroutine.
package validate
