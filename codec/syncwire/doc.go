// Package syncwire implements the wire format of the sync API: request bodies,
// queries, stored envelopes and responses. It does no I/O, never inspects
// ciphertext and keeps no state about owners.
//
// PushDecoder accepts a push body in pieces of any size and checks its UTF-8,
// grammar and depth (S7). It reports the owner id as soon as it is read (S16),
// and each validated envelope in its stored form (S18, S19). An envelope that
// arrives in one piece without white space is not copied.
//
// Where the contract is silent, this package decides:
//
//   - Names are compared after decoding, so "event\u0049d" duplicates
//     "eventId". Duplicates are rejected among an envelope's own members, but
//     not in nested objects. At the top level, only ownerId and events must be
//     unique.
//   - The number 1 is any spelling of exactly that value: 1.0 and 10e-1 too.
//   - Nesting is limited to 64 levels, counted from the body's own object.
//   - A 413, or a 400 for an envelope, is deferred until ownerId has been read,
//     so that a wrong token is reported first (S16). Syntax errors are not
//     deferred.
//   - A lone surrogate escape is accepted and kept unchanged.
//
// Thread rule: a PushDecoder belongs to one goroutine at a time. Everything
// else is pure and may be used by any goroutine.
//
// Invariants:
//
//   - SYNCWIRE-1: input is never modified, and nothing of it is retained after
//     a call.
//   - SYNCWIRE-2: a stored form is the envelope as sent, minus white space
//     between tokens, and no longer than MaxEventBytes (S19, S20).
//   - SYNCWIRE-3: a decoder holds at most one envelope and one owner id,
//     whatever the order of members; cost is linear in the body for any body.
//   - SYNCWIRE-4: the verdict on a body and the envelopes handed out do not
//     depend on how it was cut into pieces.
//
// Rule numbers (S1 to S53) refer to the sync relay's contract.
package syncwire
