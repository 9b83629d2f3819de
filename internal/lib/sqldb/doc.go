// Package sqldb is the SQLite layer that the stores share. OpenDB opens a file
// with one writer and a pool of readers. The package also provides migrations,
// checks for damaged or removed files, checkpoints, a write probe, a write
// queue and the errors that callers branch on. No other package imports a SQL
// driver.
//
// The only table that it knows is a key-value table, which the store names. It
// starts no goroutines: the store decides when to write and what a transaction
// contains.
//
// Thread rule: a Conn, a Turnstile or the write side of a DB belongs to one
// goroutine at a time. Any goroutine may read a DB, and use the immutable
// FileGuard and Schema.
//
// Invariants:
//
//   - SQLDB-1: SQLite's lock and space errors leave this package wrapped in
//     ErrBusy or ErrDiskFull.
//   - SQLDB-2: a migration is atomic, and never changes a newer program's
//     database.
//   - SQLDB-3: the statement cache is bounded, because queries are constants.
package sqldb
