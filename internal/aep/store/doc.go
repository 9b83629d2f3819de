// Package store orders admitted events, has the hub insert them, and reads them back.
//
// A [Store] has one of two backends. memoryStore (memory.go) ingests on the submitter's
// loop, normally before Submit returns. journalStore (journal.go) hands events to the
// history, whose goroutine ingests all nodes' events in the history's order (sink.go).
// Either tells the [Submitter] when its events are stored.
//
// Ingest waits for loops that are half a window behind, but never for a consumer
// (R425; ingest.go). While several fleets publish, each passes a gate first, which keeps
// its backlog short (gates.go). A quiet socket's event may wait to share a commit (shared.go).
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
// It knows no request and no socket; [Hooks] has the two things that it needs of them.
//
// Thread rule: a [Worker] and a Reader belong to their loop. Any goroutine may use a
// Store, unless a method says otherwise.
//
// The contracts are docs/protocols/history.md and cursor.md.
package store
