// Package store orders admitted events, has the hub insert them, and reads them back.
//
// A [Store] has one of two backends. memoryStore (memory.go) ingests on the submitter's
// loop, normally before Submit returns. journalStore (journal.go) hands events to the
// history, whose goroutine ingests all nodes' events in the history's order (sink.go).
// Either tells the [Submitter] when its events are stored.
//
// Ingest waits for loops that are half a window behind, but never for a consumer
// (R425; ingest.go). With a history, or while several fleets publish, each fleet has an
// admission window, which keeps its backlog short (admission.go). sizing.go explains its size.
// A socket's routine event may wait to share a commit (shared.go).
//
// A subscription with a cursor has a [Reader], which reads the backend's past until its
// place is in the live window: the history in jobs (past_journal.go), or the buffers
// (past_memory.go). Lists of sessions read through the backend too (queries.go).
//
// The sink leaves summaries, totals and ids to package derived, and tells it of each start,
// record and loss. After a start from a checkpoint it refills the buffers itself, because
// that needs room in the live window (refill.go). Reads of summaries that are not in memory
// run in their fleets' turns (recall.go, owners.go).
//
// It knows no route and parses no request. A Reader holds its peer, to wake it and to send
// its place. [Hooks] has the two things that the store needs of the server.
//
// Thread rule: a [Worker] and a Reader belong to their loop. Any goroutine may use a
// Store, unless a method says otherwise.
//
// Invariants:
//
//   - STORE-1: with a history, a stored event reaches memory only through the sink, also on the
//     node that took it. So every node has the log's order, and no subscriber sees an event
//     that the log has refused.
//   - STORE-2: ingest overtakes no loop. It reserves room first, and leaves half of the live
//     window to members that catch up.
//   - STORE-3: with a history, the live window is in the order of places, so that a Reader can
//     find its cursor there. Rows have no place of their own, and take that of the last event.
//   - STORE-4: no peer takes a read-back for live events. A reset ends all peers first, and
//     admits none until the read-back is over.
//   - STORE-5: no cursor passes a loss unnoticed. The readers that a hole or a damaged batch
//     concerns are ended before the next event, and get the gap when they resume.
//   - STORE-6: a recall never overlaps the applying of a record, which could begin a second
//     summary of the same session (DERIVED-5). Both hold applied.mu.
//
// The contracts are docs/protocols/history.md and cursor.md.
package store
