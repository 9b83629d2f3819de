// Package store puts admitted events in order, stores them, and has the hub insert them into
// memory. It also reads them again for subscribers that resume and for lists of sessions.
//
// # The problem
//
// Subscribers get their events from the engine's log, a ring buffer in memory that every event
// loop reads. (The range of entries that it still has is called the live window.) Publishers
// can be much faster than the loops or the disk. An append must not overwrite what a loop has
// not read, and one fleet's backlog must not delay another fleet's urgent event, such as an
// agent's question to a person. With a history, the durable log on disk or in NATS, an event
// must also be stored before anybody sees it, and all nodes must apply events in one order.
//
// # Terms
//
//   - The history is the durable record of events, on disk or in NATS. The journal writes
//     batches to it and reads them back. "The log" alone is the engine's ring buffer in memory,
//     and the live window is the range of entries that it still has.
//   - A position (stream.Pos) numbers an entry of that log, in this process only. A cursor
//     (history.Cursor) names a point in the history, from which a client can resume. A place
//     (summary.Place) is the part of a cursor that orders events: a batch and an index in it.
//   - The holder of an exclusive session is its only permitted publisher. The holder of an
//     account in a memory budget (share.Budget) is unrelated: it is the fleet that is charged.
//
// # How it works
//
// Package aepserver validates an event, checks it with hub.Admit, and calls [Store.Submit]. A
// [Store] has one of two backends:
//
//	Submit --> admission window --+--> memoryStore --------------------------+
//	                              |                                          v
//	                              +--> journalStore --> history --> sink --> ingest
//	                                                       ^                 |
//	                                 other nodes' events --+                 v
//	                    the loops <-- wake <-- the engine's log <------ hub.Insert
//
// The path of a submission is:
//
//	if the fleet is paced, wait until the sender has credit (pace.go)
//	wait until the fleet's admission window has room (admission.go)
//	without a history:
//		ingest each event on the submitter's loop, normally at once (memory.go)
//	with a history:
//		queue the events in the journal, which commits them (journal.go)
//		the journal passes all nodes' stored events to the sink, in order
//		the sink ingests each of them, on the journal's goroutine (sink.go)
//	wake the loops, and tell the Submitter that its events are stored
//
//	to ingest an event: (ingest.go)
//		wait while any loop has half of the log still to read, or an eighth if no window applies
//		hub.Insert: update the session's summary, append to its buffer and to the log
//
// So ingest waits for the loops, but never for a consumer to read (R425).
//
// # Overload
//
// With a history, or while several fleets publish, each fleet has an admission window: a limit
// on its events that are admitted but not yet matched against the subscriptions by every loop.
// It keeps the backlog in the publishers' sockets, where it delays nobody else. window.go has
// the rules, sizing.go explains the size, and noisy.go finds fleets that publish far more than
// the others.
//
// A second gate comes before the window. While the loops help a fleet's subscribers to catch up,
// its pace makes the busiest senders wait (pace.go).
//
// # Group commit
//
// Each commit costs a sync of the disk. So while the journal is busy, or under a minimum delay,
// a socket's routine event may wait briefly to share a commit with others, unless a publisher
// or a subscriber would notice (shared.go).
//
// Requests that wait together share a commit too, whereas a lone publisher pays for one with
// each request. A single NATS server that syncs every write does so for each batch of a commit,
// so there a larger commit keeps questions waiting. The relay then prefers quick questions to a
// higher rate.
//
// # Resuming from a cursor
//
// A subscription that starts at a cursor has a [Reader]. (In names such as SendPlace, "place"
// means the reader's whole cursor.) The Reader supplies older events until it reaches the live
// window: from the history, in background jobs (past_journal.go, page.go), or else from the
// session buffers (past_memory.go). Lists of sessions read through the backend too (queries.go).
//
// # Recovery
//
// At a start, or when the history is replaced, the sink empties memory and applies the history
// again. It leaves the summaries, usage totals and OpenTelemetry ids to package derived, which
// it tells of each start, record and loss. A checkpoint has no events, so after loading one the
// sink refills the session buffers. It does that itself, because it needs room in the live
// window (refill.go). Summaries that are not in memory are loaded on demand, and the fleets
// take turns at that (summaries.go, owners.go).
//
// # Where the time goes
//
// Ingest has no hot spot. The kernel, scanning, the allocator and the session buffers take
// similar shares. Profiles on two cores suggest that the allocator and the sessions' locks would
// limit a node with many cores first, because they cause nearly all waiting for locks. The log's
// lock and the wake-up table cause little of it, but every event passes through them, so they
// set the final limit. "make bench-serial" measures the steps that only one core can do.
//
// # Invariants
//
//   - STORE-1: with a history, a stored event reaches memory only through the sink, even on the
//     node that received it. So every node has the history's order, and no subscriber sees an
//     event that the history has refused.
//   - STORE-2: ingest never overwrites an entry that a loop has not read. It reserves room
//     first, and leaves half of the live window to subscribers that are catching up.
//   - STORE-3: with a history, the live window is sorted by cursor, so that a Reader can find
//     its cursor there. Rows (changes of the session list) are not in the history, and borrow
//     the cursor of the event before them.
//   - STORE-4: no client receives recovered events as live ones. A reset disconnects all
//     clients first, and none is accepted until recovery is over.
//   - STORE-5: no cursor passes a loss unnoticed. The readers affected by a hole or a damaged
//     batch are disconnected before the next event, and get a gap notice when they resume.
//   - STORE-6: loading a summary on demand never overlaps with applying a record, which could
//     start a second summary of the same session (DERIVED-5). Both hold applied.mu.
//
// A [Worker] and a Reader belong to their loop. Any goroutine may use a Store, unless a method
// says otherwise.
//
// The package knows no route and parses no request. A Reader refers to its connection only to
// wake it and to send it cursors. [Hooks] has what the store needs of the server.
//
// # Rejected designs
//
//   - Prefetching each session's set of keys for a whole batch: no measurable gain.
//   - Doing a session's work once for each batch: a batch usually has fewer events than there
//     are sessions, and looking them up costs very little.
//   - A higher GOGC: even 400 saves no CPU time with many small streams.
//
// The contracts are docs/protocols/history.md and cursor.md.
package store
