// Package redact reduces an event's payload to a capture level before it leaves
// the machine, following AEP-0003 section 9.
//
//	none      no payload
//	metadata  names, ids, counts and digests; placeholders for prompts and labels
//	redacted  also free text, without secrets, home paths, emails and phone numbers
//	full      everything, verbatim
//
// The level of each member comes from [aep.FieldLevel]. Long content is
// truncated at every level, so that a relay accepts the event.
//
// Patterns cannot find every secret: an encoded one, or a password in prose,
// passes unless it is listed in [Options].
//
// The package does no I/O and never changes its input. Everything in it is safe
// for concurrent use.
//
// # Invariants
//
//   - REDACT-1 A member that neither the schema nor the caller classifies is
//     sent only at level full.
//   - REDACT-2 Digests cover the original content.
//   - REDACT-3 All rules search the original text, so one replacement cannot
//     hide part of a secret from another rule.
//   - REDACT-4 Truncation never keeps part of a match.
//   - REDACT-5 Patterns search a bounded prefix of each member, however large
//     it is.
package redact
