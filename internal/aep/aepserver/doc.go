// Package aepserver implements the aep surface: its routes, ingest, and delivery over
// SSE and WebSocket. The parts without I/O (envelope, filters, down-leveling,
// frames) are in codec/aep.
//
// Surface holds one relay's state: the engine's log, the sockets that have sent
// hello, and each fleet's session buffers and claims. socket, eventStream and body
// hold the state of one connection or request and are loop only. The claims
// (sharded by session) and the socket registry are shared between loops under
// locks.
//
// # The way in
//
// Every event takes the same four steps, whether it comes in a request (post.go)
// or on a socket (publish.go):
//
//   - scan: it is valid.
//   - admit (admit.go): the grant allows it, and the rates of its address and grant
//     do. A request is refused for any of these. On a socket, the grant's rate holds
//     an event instead (R649).
//   - submit (submit.go): the store takes it, and tells the submitter when it is
//     stored. Only then does a 202 or a pong acknowledge it.
//   - ingest (ingest.go): it enters the log and its session's buffer.
//
// There are two stores. memoryStore (memory.go) ingests on the submitter's loop,
// normally before submit returns. journalStore (journal.go) hands events to the
// history, whose goroutine ingests all nodes' events in the history's order
// (sink.go). Consumers that may be ahead of this node wait for that (catchup.go).
//
// Ingest waits for loops that are half a window behind, but never for a consumer
// (R425). Events that the buffers lose to the session limit or a reused id are
// counted and logged (retention.go).
//
// A command is admitted like an event. Then its claimant is found, its audit copy
// is submitted, and it is forwarded and logged, in that order (control.go).
//
// A socket waits in one way, whatever for: wait holds its input for a reason, and
// wake resumes it (wait.go).
//
// # OpenTelemetry
//
// An export (otlp.go) is read on its loop. A goroutine of its own then maps it, drops
// the records whose ids are held (otlpids.go), and numbers and admits the rest, which
// the loop submits (otlpstore.go). That goroutine computes only in one of a few slots,
// and numbers only in its sessions' turn, which lasts until the events are stored
// (otlpqueue.go).
//
// # Cursors
//
// A subscription with a cursor (cursor.go) has a cursorReader (reader.go), which reads
// the store's past until its place is in the live window: the history in jobs
// (past_journal.go), or the buffers (past_memory.go).
//
// # Delays
//
// The engine holds routine events back for a subscription's delay. The surface
// chooses that delay (delay.go) and marks urgent events (newEntry). Peer.Reply
// sends what waits first, and Peer.Urgent does not: heartbeats use the latter.
//
// # Grants, nodes and queries
//
// Every request has a grant. rights.go decides what it may publish, claim,
// reach and list; revoke.go ends and renews it on open connections. A
// session's buffer may be read under a claim's lock, never the reverse.
//
// In a cluster, claims stay on their node. Commands (control.go) and lists of
// claims (roster.go) ask the other nodes, off the loops (cluster.go).
//
// Ingest also keeps a summary of each session, which outlives its buffer
// (summaries.go). The session list (sessions.go) and a session's events
// (lastevents.go) are read on demand, off the loops (query.go).
//
// A row (row.go) is a summary with its session's claim. While somebody watches,
// whatever may change a row notes its session (rowchanges.go), and the node mirrors
// the other nodes' claims (claimsync.go).
//
// # Watches
//
// A watch (watch.go, watcher.go) is a fanout.Mirror of the sessions' rows. While there
// are any, one goroutine (watchtick.go) compares changed sessions with the rows last
// sent (watchtable.go), and appends the differences to the log (watchentry.go). It
// alone appends rows, so its tables and the log's next position form a snapshot.
// Code that reads the log must expect entries without an event: see unwrap.
//
// # Rejected designs
//
//   - One allocation for an event and its entry: ingest gains 2 % at most, which is
//     within the noise.
//   - Huge pages for the heap: ingest gains about 8 %, but Go has no supported way to
//     ask for them. The kernel's transparent_hugepage setting decides.
//
// The contract is AEP 0.1; rules are cited as R<n>.
package aepserver
