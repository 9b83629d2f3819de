// Package history puts a durable log in front of the relay's memory.
//
// A Log stores batches of packed groups in one order: SQLite for one node,
// JetStream for a cluster. A Journal is the only writer and follower of a Log
// in a process. It gathers submissions into batches, keeps one batch in flight,
// and hands every writer's records to a Sink in the log's order. A submission
// is done when it is both stored and applied.
//
// Thread rule: one mutex guards a Journal's queue and its batch in flight.
//
// The contract is docs/protocols/history.md.
package history
