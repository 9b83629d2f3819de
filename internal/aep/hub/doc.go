// Package hub holds each fleet's state in memory, and decides who may change or read it.
//
// # The problem
//
// One relay serves many fleets (tenants), which must not see or disturb each other. Within a
// fleet, a grant (what a token may do) can be limited to some agents or to one person's
// sessions. Publishers write their events' attributes themselves, so the relay cannot trust
// what an event says about who sent it. And each event changes several structures at once,
// which concurrent readers must find consistent.
//
// # Terms
//
//   - The history is the durable record of events, on disk or in NATS. The journal writes
//     batches to it and reads them back. "The log" alone is the engine's ring buffer in memory,
//     and the live window is the range of entries that it still has.
//   - A position (stream.Pos) numbers an entry of that log, in this process only. A cursor
//     (history.Cursor) names a point in the history, from which a client can resume. A place
//     (summary.Place) is the part of a cursor that orders events: a batch and an index in it.
//   - The holder of an exclusive session is its only permitted publisher. The holder of an
//     account in a memory budget (share.Budget) is unrelated: it is the fleet that is charged.
//
// # How it works
//
//	Hub --+-- the engine's log, which all fleets share
//	      +-- a Fleet for each name --+-- Buffers    each session's latest events, for replay
//	                                  +-- Summaries  each session's state and open questions
//	                                  +-- Usage      totals of tokens and cost
//	                                  +-- Claims     which sockets get a session's commands
//	                                  +-- Sockets    the WebSockets that have said hello
//	                                  +-- IDs        the latest ids from OpenTelemetry
//
// An event passes through the hub twice, before and after package store has stored it:
//
//	Admit, for all events of a request (admit.go):
//		may the grant publish each event into its session? (rights.go, owners.go)
//		may the fleet's state still grow? (growth.go)
//		do the rate limits of the address, the grant and the fleet allow them?
//	Stamp: write the session's owner into each event (owners.go)
//
//	Insert, for each stored event (insert.go):
//		add it to its session's summary, and its usage to the totals
//		append it to its session's buffer and to the log, in one step
//
// Reading needs no check for each event, because the grant's fleet and filter become part of
// the subscription (view.go).
//
// # Who may use a session
//
// A session's first event decides. In a fleet with owners, the session belongs to the person
// whose grant began it (owners.go). An exclusive session also has a holder, the only publisher
// that may use it, even after the session is deleted (holders.go). The same rules say which
// sockets may claim a session, each as a [Claimant], and who may command or list them
// (rights.go, claims.go).
//
// # When memory is short
//
// [Hub.FitMemory] takes from the fleets that use most. It drops what the relay can do without
// (tables.go, trim.go), and makes publishers wait where nothing can be dropped (state.go,
// growth.go). Events that the buffers lose to a limit or to a reused id are counted and logged
// (retention.go).
//
// # Invariants
//
//   - HUB-1: an event is in its summary before it is in the log. So a list of sessions that
//     comes with a cursor reflects every event before that cursor.
//   - HUB-2: an event enters its session's buffer and the log in one step. So one position
//     divides replay from live delivery, with no gap and no repeat (CORE-2).
//   - HUB-3: an event adds to the totals only the usage that its summary reports as new, in
//     the same call of Insert. Checkpoints are saved between two batches of events, so they
//     never find a summary that is ahead of the totals (USAGE-1).
//   - HUB-4: a request is admitted whole or not at all. Rights are checked before rates, so a
//     forbidden request does not count against the rate limits.
//   - HUB-5: a deletion removes a session from the buffers, the summaries, the ids and the
//     log. The totals keep its usage.
//   - HUB-6: a Fleet lasts until it is erased or retired, even across a reset of the history. A
//     pointer to an erased Fleet stays safe to use, and never reaches a later fleet of the same
//     name (erase.go).
//   - HUB-7: a Fleet is retired only if nobody has looked it up or submitted to it since the
//     last survey began. A retired Fleet takes no submission and gets no event (retire.go).
//
// Any goroutine may use the hub. A session's buffer may be read under a claim's lock, never the
// reverse.
//
// The package knows no event loop. It uses the history's types, but neither reads nor writes
// the history: package store decides when an event is inserted, and package derived saves and
// loads the summaries, the totals and the ids.
//
// The contracts are docs/protocols/access.md and trust.md.
package hub
