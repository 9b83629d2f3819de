// Package sqldb is the SQLite layer that the stores share. OpenDB opens a file
// with one writer and a pool of readers. The package also provides migrations,
// checks for damaged or removed files, checkpoints, a write probe, copies and streams, read-ahead,
// group commit (Writer) and the errors that callers branch on. No other package imports a SQL
// driver.
//
// The only table that it knows is a key-value table, which the store names. It
// starts no goroutine that outlasts a call: a store runs its Writer, and decides
// what a request writes.
//
// Thread rule: a Conn, a Turnstile or the write side of a DB belongs to one
// goroutine at a time. Any goroutine may read a DB, and use the immutable
// FileGuard and Schema, or a ReadAhead.
//
// Invariants:
//
//   - SQLDB-1: SQLite's lock and space errors leave this package wrapped in
//     ErrBusy or ErrDiskFull.
//   - SQLDB-2: a migration is atomic, and never changes a newer program's
//     database.
//   - SQLDB-3: the statement cache is bounded, because queries are constants.
//   - SQLDB-4: a Writer answers each queued request once and in order, with no
//     transaction open. It reports success only after the commit, and a bad
//     request does not fail the others of its group.
//   - SQLDB-5: transactions of DB.Begin leave part of the volume to the WAL, so
//     that a store that has filled its volume can still delete.
//   - SQLDB-6: on Linux, after the disk has failed a write, a DB neither begins a
//     transaction nor discards its WAL until all commits are on the disk (repair.go).
//   - SQLDB-7: a repair writes only frames whose checksums are right. If one is lost, the DB
//     copies nothing more to the database, and every transaction fails with ErrWritesLost (loss.go).
//   - SQLDB-8: a task reads a file ahead at most once, and only after it has waited for the
//     disk. That releases none of SQLite's locks (readahead.go). A command that visits every
//     page reads ahead without waiting, and releases none either (walk.go).
package sqldb
