// Package follow reads a relay's aep events over SSE or WebSocket, across
// disconnects and restarts of the relay or the reader.
//
// It owns the connection, the cursor, deduplication and the state file. It never
// prints: events and notices (gaps, restarts) go to a Sink. plan.go chooses the
// requests of an attempt. An event then passes through stream.go or socket.go,
// connection.go and deliver.go. inherit.go starts a state file from others.
//
//   - A reader resumes from the last cursor that it received, and the relay
//     reports every gap. A cursor stream repeats what an emitter has resent, so
//     events are deduplicated by session, source and id, and by fleet if the relay names it.
//   - A relay without cursors gets the fallback, which keeps a position for each
//     source and session (position.go). If everything is wanted, it reads all
//     that the relay holds again. Otherwise it resumes the newest positions that
//     fit into one request, and reports that other sessions may be missing.
//   - Positions become a cursor by reading the log and leaving out what they
//     cover (convert.go). That converts a state file, and follows a relay's
//     upgrade. Unless the past is wanted, it starts at the earliest position.
//
// Remembered events, positions and the size of an event are bounded.
//
// Thread rule: Follow runs in the caller's goroutine and calls the Sink only
// from there. It has a goroutine for reading, which has ended when it returns.
//
// Invariants:
//
//   - FOLLOW-1: an event is handed to the Sink before the cursor or a position
//     passes it, and the Sink is flushed before the state file is written.
//   - FOLLOW-2: positions are dropped only when a cursor has passed all that they
//     cover.
//
// Specification: docs/protocols/cursor.md, and sections 7, 8, 11, 12 and 15 of
// the AEP 0.1 relay contract.
package follow
