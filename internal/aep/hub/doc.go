// Package hub holds what a node knows of each fleet, and decides who may change it.
//
// A [Fleet] has the session buffers, the summaries, the totals of usage, the claims, and the
// latest ids from OpenTelemetry. The package owns:
//
//   - admit.go, rights.go: whether a grant may send an event, and what it may claim,
//     reach and list.
//   - owners.go: whose a session is, and the name that its events carry.
//   - holders.go: who alone may use an exclusive session, also after its deletion.
//   - view.go: what a grant may read.
//   - insert.go: all that an event or a deletion changes in memory. Events that the
//     buffers lose to a limit or a reused id are counted and logged (retention.go).
//   - claims.go: which sockets claim a session, each as a [Claimant].
//   - sockets.go: which sockets have finished hello.
//
// It knows no loop. It uses the history's types, but neither reads nor writes it: package store
// decides when an event is inserted, and package derived saves and loads the summaries, the
// totals and the ids.
//
// Thread rule: any goroutine. A session's buffer may be read under a claim's lock, never
// the reverse.
//
// Invariants:
//
//   - HUB-1: a summary has an event before the live window does. So a list with a cursor has
//     all that precedes the cursor.
//   - HUB-2: an event enters its session's buffer and the live window in one step. So one
//     position divides replay from live, with no gap and no repeat (CORE-2).
//   - HUB-3: an event adds to the totals only what its summary says, in the same Insert. A save
//     comes between two batches, so it never finds a summary ahead of the totals (USAGE-1).
//   - HUB-4: a request is admitted whole or not at all. Rights are checked before rates, so a
//     request without the right uses up no allowance.
//   - HUB-5: a deletion removes a session from the buffers, the summaries, the ids and the live
//     window. The totals keep its usage.
//   - HUB-6: a Fleet lasts until it is erased, also across a reset. A pointer to an erased one
//     stays safe to use, and never reaches the next fleet of that name (erase.go).
//
// The contracts are docs/protocols/access.md and trust.md.
package hub
