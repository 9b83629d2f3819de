// Package historystore is the history.Log of a single node: a SQLite file with
// one row for each batch, bounded by unpacked size, by age and by its volume.
//
// Append writes on the caller's goroutine. One background goroutine removes old
// rows and erases deleted sessions, in short transactions between the appends.
// Several relays on one host may share the file: their writers take turns, and
// their followers poll for the others' rows.
//
// A Log is also a history.Catalog: the table checkpoint has one row for each item.
//
// Its history.Records are rows of the table questions (records.go), apart from the log's limits.
//
// File, Backup and Restore work on the file without a relay.
//
// The contracts are docs/protocols/history.md and sharing.md.
//
// Thread rule: any goroutine may call any method. All but Failure block.
//
// Invariants:
//
//   - HISTORYSTORE-1: numbers increase by one and are never reused. Retention
//     removes only the oldest rows of the log, or of a holder (shares.go), and only once a
//     limit is exceeded (step.go) or they are an erased fleet's (forget.go).
//   - HISTORYSTORE-2: transient groups are never written.
//   - HISTORYSTORE-3: a deletion is recorded in its marker's transaction, and
//     stays recorded until its events are in neither the file nor the WAL.
//   - HISTORYSTORE-4: no append succeeds once the file was removed or replaced.
//   - HISTORYSTORE-5: every commit leaves the file in its latest format (raise.go). No row goes
//     from the middle while a row without a holder is left, nor a marker whose session is not erased yet.
//   - HISTORYSTORE-6: while saves succeed, neither an append nor retention drops a row
//     above the checkpoint's mark (guard.go), and the mark never goes back.
//   - HISTORYSTORE-7: from the commit of an erasure's marker on, no
//     earlier item of its fleet is returned or saved (erasures.go).
//   - HISTORYSTORE-8: after the disk has lost commits, nothing is stored until the marker of
//     that loss is synced (loss.go).
package historystore
