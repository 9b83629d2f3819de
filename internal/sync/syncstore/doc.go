// Package syncstore stores the encrypted sync relay's data in SQLite: owners,
// events, blob chunks, and the global sequence counter with its epochs.
//
// It does no HTTP and does not parse envelopes. It receives validated routing
// fields and bytes, and returns the same bytes.
//
// Specification: the sync relay's contract, rules S12 to S15 and S20 to S51.
//
// Thread rule: every method of Store may be called by any goroutine that may
// block; a loop calls them in jobs only. The ...Async methods block on nothing
// but a short lock, so a loop may call them; they answer through a callback
// on the writer's goroutine.
//
// One goroutine, the writer, owns the write connection, the counters and the
// epochs. It takes waiting requests in groups: one transaction, a savepoint for
// each request, one commit, then the answers. Work that may touch many rows
// (compaction, deletion after a close) is cut into slices which take turns with
// the groups. Reads use their own connections and snapshots and do not wait for
// the writer.
//
// Two relays may share the database. Their writers take turns, and each looks
// for the other's commits before each transaction and four times a second.
//
// Operator commands need no running Store: an Inspector reads the database even
// while a relay runs, and CompactOffline writes only if no process has it open.
//
// Invariants (Store.Check and Inspector.Check test the first three on a live
// database):
//
//   - SYNCSTORE-1: owners.stored_bytes is the sum of the owner's events.bytes
//     and blobs.bytes; event_count, blob_count and stream_count are what a
//     count would give. A closed owner has zero in all of them (S49, S44).
//   - SYNCSTORE-2: relay_meta.total_bytes is the sum of owners.stored_bytes
//     (S49).
//   - SYNCSTORE-3: every events.seq lies in an epoch, and relay_meta.last_seq
//     is the newest epoch's last (S49).
//   - SYNCSTORE-4: a number is issued in the transaction that stores its event,
//     by the one writer, so a reader that saw n never finds a new event below n
//     (S28).
//   - SYNCSTORE-5: success is reported only after the commit (S25).
//
// Rejected designs:
//
//   - One transaction per push: a third of the throughput for single events,
//     since each waits for its own fsync.
//   - A second writer that relies on SQLite's lock: it starves pushes for the
//     whole busy timeout.
//   - Sequence numbers from the rowid, or from 1: SQLite reuses a deleted
//     maximum (S27), and a wiped store's successor would reissue old cursors.
package syncstore
