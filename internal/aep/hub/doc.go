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
// It knows no loop and no history: package store decides when an event is inserted,
// and package derived saves and loads the summaries, the totals and the ids.
//
// Thread rule: any goroutine. A session's buffer may be read under a claim's lock, never
// the reverse.
//
// The contracts are docs/protocols/access.md and trust.md.
package hub
