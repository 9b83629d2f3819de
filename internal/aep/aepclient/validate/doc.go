// Package validate checks files of events against the AEP 0.1 envelope rules,
// and reports each violation with its location.
//
// Package input splits a file into events, as it does for sluice emit.
//
// Errors are lines that a relay refuses: invalid JSON (R70, R80), an oversized
// line (R76) or an invalid envelope (R100 to R114). Warnings are accepted but
// probably unintended: a duplicate (R161), a seq or epoch that decreases
// (R162), a run that ends twice (R2334), or a time that is not RFC 3339. Other
// warnings name what sluice emit can send but POST /events refuses: a command,
// an array (R75), a byte order mark or a pretty-printed batch. Payloads are not
// checked (R115).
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
