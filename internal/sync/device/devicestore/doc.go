// Package devicestore holds a sync device's persistent state in SQLite: its
// rows, its clock, the events to push, each relay's cursor and deferred events.
//
// It does no HTTP or cryptography: events arrive decrypted, and the caller
// supplies the functions that seal and decode. It starts no goroutines, and
// reads a clock only to timestamp refusals.
//
// Specification: the device's contract, rules D15, D16, D20 to D26, D30 to D36,
// D38 to D41, D44, D45 and D53.
//
// Thread rule: any goroutine that may block may call any method of Store, and
// several processes may share a database. Writes are serialized on one
// connection under SQLite's lock; reads use another and do not wait for writes.
// Lock order: Store.mu, then sqldb.DB's lock.
//
// A local event stays in outbox until every relay has it. Each relay has a queue of
// the events that it still needs. The queues are in the table "owed", with one
// entry per relay and event. An entry's ack is 0 while the event is unsent. After
// the push it is the number of the acknowledgement, until a pull returns the event
// and the entry is deleted. Every current row is queued for a new or wiped relay.
// Such an entry, called a seed, only refers to the row's change number, so one
// statement can create 100,000 of them. Deferred events that such a relay needs are
// copied into outbox.
//
// Invariants:
//
//   - DEVICESTORE-1: a method that returns nil has committed durably. One that
//     fails has changed nothing, except for the progress that Seal, ApplyDue
//     and EndDrain report.
//   - DEVICESTORE-2: every decision uses data read inside BEGIN IMMEDIATE.
//     Earlier reads may be stale, because another process may write.
//   - DEVICESTORE-3: last_hlc is at least the HLC of every row, and of every
//     event written here. It goes below shared_hlc only together with a new
//     installation id (D21 to D23), so no relay sees one event id for two
//     edits.
//   - DEVICESTORE-4: a queue entry is either a seed, matching a row's change
//     number and HLC, or has its event in outbox. Every event in outbox is queued
//     for some relay.
//   - DEVICESTORE-5: an event counts as delivered only once a pull returns it.
//     An acknowledgement is not enough: the relay may be restored from an
//     earlier backup, which no cursor would reveal.
//   - DEVICESTORE-6: a row changes only to a strictly greater HLC, regardless
//     of which relays deliver the events and in what order (D32, D38). The
//     exceptions are retracted and doubted events (D24, D24a).
//   - DEVICESTORE-7: seen, deferred, refusals, relays, purges and old owners
//     are bounded, as is every list that is returned, in count and in bytes.
//     rows, outbox, owed, scrubs, blobs, restamped and doubted are as large as
//     what the user wrote.
//   - DEVICESTORE-8: the counters in state and relays match the tables, and
//     change in the same transaction.
//   - DEVICESTORE-9: a cursor never passes a damaged event without an entry in
//     damaged: its own, or the relay's Unlisted entry.
//
// Surprises:
//
//   - SQLite may scan a whole table for a simple join, so TestPlans pins the
//     query plans.
//   - SetClosed stores a relay's 410 only if the database still has that owner:
//     another process may have re-keyed it during the request.
//   - A copied device is recognised by its database's inode, because paths and
//     host names change with containers. A clone with the same inode is
//     recognised by its events.
package devicestore
