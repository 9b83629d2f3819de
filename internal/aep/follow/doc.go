// Package follow reads a relay's aep events over SSE or WebSocket, across
// disconnects and restarts of the relay or the reader.
//
// It owns the connection, the resume positions, deduplication and the state
// file. It never prints: events and notices (gaps, shed events, restarts) go to
// a Sink. A live event passes through stream.go or socket.go, connection.go and
// deliver.go; catchup.go handles the replays after a reconnect.
//
// How it avoids gaps and duplicates:
//
//   - Each session has a position up to which every event was seen, and a short
//     list of events seen above it. A connection resumes from there (R165). A
//     filter on more than the session hides which numbers are missing, so the
//     position then lags by a few events.
//   - A session is identified by source and name, but a relay resumes by name
//     alone. A shared name is resumed from its lowest position, and duplicates
//     are dropped.
//   - If several fleets use a name, the relay ignores its position and replays
//     them all. Only the remembered identities then drop duplicates.
//   - The first event seen of a session may have overtaken others. If these are
//     wanted, the position starts before the epoch's first event.
//   - The relay reports no gap for such a position or for from=all (R168,
//     R171). The reader infers it from the first event that arrives.
//   - Events are deduplicated by (source, id). The newest events, and all those
//     above a position, are remembered.
//   - Positions that do not fit into the live request go into separate requests
//     with live=0. Live events of these sessions are held meanwhile.
//   - A session that began during an outage has no position. A search, with
//     from=all and live=0 (R171), finds it. Unless everything is wanted, it
//     delivers only events whose own time is after the disconnect, since the
//     session may be an old one.
//   - After the relay has shed events or overrun the reader, positions go back
//     to the holes that they passed, and a new connection fetches the rest.
//   - A new boot ID (R55) means that the relay lost its buffers and the
//     positions are void. Their sessions are fetched from the start and
//     deduplicated.
//   - With Options.All and Options.NotBefore, one fixed time separates history
//     from wanted events, however late or often an emitter sends them.
//
// Remembered events, positions, held events, the size of an event and the bytes
// read by a search are all bounded. Reaching a bound is reported if it can lose
// anything.
//
// Thread rule: Follow runs in the caller's goroutine and calls the Sink only
// from there. It has goroutines for reading, which have ended when it returns.
//
// Invariants:
//
//   - FOLLOW-1: an event is handed to the Sink before its position is advanced, and
//     the Sink is flushed before a position is written to the state file.
//   - FOLLOW-2: a position never passes an event that may still arrive, unless
//     the list of events above it overflows.
//   - FOLLOW-3: events still held when a connection ends are delivered without
//     advancing their positions. At exit, those whose session has a position in
//     the state file are left to the next run.
//
// Specification: the AEP 0.1 relay contract, sections 7, 8, 11, 12 and 15.
package follow
