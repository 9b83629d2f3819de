// Package firehosestore holds the firehose's persistent state in SQLite:
// reserved sequence numbers, upstream hosts and their cursors, the state of
// each repository, and operators' recent decisions.
//
// The caller validates frames. The package does no HTTP and starts no
// goroutines. The file and its directory are created by the first reservation,
// host or batch, so an unused firehose leaves no files.
//
// Specification: the firehose's contract, rules F25, F28, F53, F63, F64, F67
// and F71.
//
// Thread rule: any goroutine that may block may call any method of Store; a
// loop may call only Ready. Writes are serialized on one connection and reads
// on another, so reads do not wait for writes. Lock order: Store.mu, then
// sqldb.DB's lock.
//
// Invariants:
//
//   - FIREHOSESTORE-1: a write that returns nil is durable; one that returns an
//     error has changed nothing (F25, F28, F63).
//   - FIREHOSESTORE-2: the reserved number never decreases, and a reservation
//     removes the mark of a clean stop. Relays that share the file never get
//     the same number.
//   - FIREHOSESTORE-3: a host's cursor and the repositories up to it are stored
//     together (F63, F64).
//   - FIREHOSESTORE-4: an unreadable file prevents startup, because numbers
//     would repeat.
package firehosestore
