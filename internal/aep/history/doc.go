// Package history puts a durable log in front of the relay's memory.
//
// A Log stores batches of packed groups in one order: SQLite for one node,
// JetStream for a cluster. A Journal is the only writer and follower of a Log
// in a process. It gathers submissions into batches, keeps one batch in flight,
// and hands every writer's records to a Sink in the log's order. A submission
// is done when it is both stored and applied. A synced commit costs far more than an event,
// so those of EnqueueShared wait for others.
//
// SQLite is a FleetLog (drops.go): a commit has one batch for each fleet, and a full log
// gets holes. Drops says whose they are, so that only those fleets see a loss.
//
// A Cursor names a place in the log. A Reader reads on from one, in jobs that the
// Journal schedules. The Journal keeps an index for that.
//
// If the Log implements Checkpoints, the Journal saves its index and its sink's state
// there (saver.go), and a start reads only the batches that follow (resume.go). The sink
// gets all that it needs for that in one [Start].
//
// A save does not stop the journal, so an item may be newer than the checkpoint's mark.
// Whoever loads an item must therefore cut it back, or skip what it already has.
//
// Thread rule: one mutex guards a Journal's queue and its batch in flight, and
// another its index.
//
// The contracts are docs/protocols/history.md, checkpoints.md, cursor.md and sharing.md.
package history
