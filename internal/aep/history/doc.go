// Package history puts a durable log in front of the relay's memory.
//
// A Log stores batches of packed groups in one order: SQLite for one node,
// JetStream for a cluster. A Journal is the only writer and follower of a Log
// in a process. It gathers submissions into commits, keeps one append in flight,
// and hands every writer's records to a Sink in the log's order. A submission
// is done when it is both stored and applied. A synced commit costs far more than an event,
// so those of EnqueueShared wait for others. That pays most while the Journal is busy (busy.go).
//
// SQLite is a FleetLog (drops.go): each fleet has batches of its own, and a full log
// gets holes. Drops says whose they are, so that only those fleets see a loss.
//
// A Cursor names a place in the log. A Reader reads on from one, in jobs that the
// Journal schedules. The Journal keeps an index for that. A Reader passes blocks (pass.go),
// which come from the cache that all share or straight from the log (page.go). Package
// engine/postings explains that cache, and the order of the jobs.
//
// If the Log implements Checkpoints, the Journal saves its index and its sink's state
// there (saver.go), and a start reads only the batches that follow (resume.go). The sink
// gets all that it needs for that in one [Start].
//
// A save does not stop the journal (encode.go), so an item may be newer than the checkpoint's
// mark, the batch up to which it is complete. Code that loads an item must therefore roll it
// back to the mark, or skip the events that it already has. Package derived has the design,
// with examples.
//
// A [BucketLog] has a [Bucket] beside it, for items that must outlast the log. The Journal
// has its sink sync with that on a goroutine of its own (bucketsync.go).
//
// # The commit path
//
// A commit is one append: as many batches as are waiting, up to a limit that the sink can lower
// (commit.go). So a slow disk makes commits larger, and hardly lowers the rate. An event
// changes goroutines three times:
//
//  1. Its loop takes room in the budget, and queues it under mu (waiting.go). The signal
//     wakeWriter, or the timer of a shared commit, hands it on.
//  2. The writer takes the queue's front as a commit, under mu. If the queue is longer than
//     that, questions move forward first (questions.go). It packs and appends the commit with
//     no lock of the journal (write.go).
//  3. The follower gets each batch from the log, like any other node's. It knows its own by
//     the id, and uses the commit's parsed records. Under sinkMu it places and indexes them,
//     and calls Sink.Apply. Then it moves the head under mu (follow.go).
//  4. After the last batch, the follower ends the commit and frees its budget. It calls the
//     submitters back, and then CommitSink.Committed (finish.go). If the append's answer comes
//     later, as it may in a cluster, the writer does that.
//  5. The loops deliver the event, and answer its publisher. After a small commit to SQLite,
//     they wake once for both. Otherwise step 3 wakes them too.
//
// The writer begins the next commit as soon as the follower has received the last, so two
// cores share the work, and the disk's wait is not lost:
//
//	writer    | pack 1 | wait 1 | pack 2 | wait 2 | pack 3 | wait 3 |
//	follower                    | apply 1     |   | apply 2     |
//
// It must not begin earlier. Until the follower has a commit, the log may turn out to have been
// replaced, and the commit would have to be appended again behind its successor.
//
// The writer could apply its own batches, and save two hand-overs. But another node's batch may
// precede them, and only the follower knows. This way own, foreign and replayed events have
// one path and one order.
//
// # Locks and invariants
//
// Thread rule: mu guards a Journal's queue and its commits. The index, the ledger and the
// cache each have a mutex that comes after it. Before it come the saver's lock or finishMu, and then
// sinkMu, which are held across I/O. Four locks nest in step 3: sinkMu, the store's for applying
// records, a shard of the session buffers, and the live window's.
//
// Invariants:
//
//   - HISTORY-1: between two Resets, the sink gets each batch once and in the log's order, or
//     is told that it was skipped or dropped. So all nodes derive the same state. Any other
//     gap, and a log that was replaced, cause a Reset.
//   - HISTORY-2: a submission succeeds only when the log has stored it and the sink has passed
//     its batch, so a publisher can read what it wrote. After an append whose outcome is
//     unknown, nothing is stored twice: a file gets it again under the same id, and a cluster
//     gets only the batches that it turns out to lack (settle.go).
//   - HISTORY-3: no item is older than the mark, so a start needs no batch up to it for the
//     items. A save takes its mark between two batches, encodes the items after that, and
//     stores the mark last. It may therefore be abandoned after any part.
//   - HISTORY-4: no start finds a summary that is newer than the totals of usage, which could
//     never catch up with it (USAGE-1). So each part of a Catalog's save has the changed
//     totals of its fleets, and the last part of any save has all.
//   - HISTORY-5: a Catalog drops no batch above its mark, because nothing else has what was
//     derived from it. It gives that up only if a save fails, stalls or needs the room, and
//     then reports that it is overtaken (R2600 to R2604).
//   - HISTORY-6: a start continues from a checkpoint only if the log still has every deletion
//     after its mark. Otherwise a deleted session could come back.
//   - HISTORY-7: the submissions of one sender, and those of one session, are stored, applied and
//     answered in their order. None passes a marker of its fleet.
//   - HISTORY-8: no append begins with a submission whose fleet the sink has erased. After an
//     outage, none begins until the sink has caught up with the log.
//
// The contracts are docs/protocols/history.md, checkpoints.md, cursor.md and sharing.md.
package history
