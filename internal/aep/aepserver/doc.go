// Package aepserver implements the aep surface: its routes, ingest, and delivery over
// SSE and WebSocket. The parts without I/O (envelope, filters, down-leveling,
// frames) are in codec/aep.
//
// Surface holds one relay's state: the engine's log, the sockets that have sent
// hello, and a fleet's session buffers and claims for each fleet.
// socket, eventStream and body
// hold the state of one connection or request and are loop only. The claims
// (sharded by session) and the socket registry are shared between loops under
// locks. A command for a socket on another loop is posted to that loop.
//
// Every admitted event enters through Surface.ingest. Ingest waits for loops
// that are half a window behind (hasRoom), but never for a consumer (R425).
// Events that the buffers lose to the session limit or a reused id are counted
// and logged (retention).
//
// With a history, admitted events first go to the journal (journal.go), whose
// goroutine ingests all nodes' events in the history's order (sink.go). Answers
// to publishers wait for that, as do consumers that may be ahead (catchup.go).
//
// Every request has a grant. rights.go decides what it may publish, claim,
// command and list; revoke.go ends and renews it on open connections. A
// session's buffer may be read under a claim's lock, never the reverse.
//
// In a cluster, claims stay on their node. Commands (control.go) and lists of
// claims (roster.go) ask the other nodes, off the loops (cluster.go).
//
// The session list and a session's last events are read from the buffers on
// demand, off the loops (queries).
//
// The contract is AEP 0.1; rules are cited as R<n>.
package aepserver
