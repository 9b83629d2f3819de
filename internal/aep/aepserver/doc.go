// Package aepserver implements the aep surface's routes, and owns the state of each
// request, stream and socket. The parts without I/O (envelope, filters, down-leveling,
// frames) are in codec/aep.
//
// [New] builds the rest of a node from the packages that ARCHITECTURE.md lists: hub, store,
// control, listing and otlpintake.
//
// # The way in
//
// Every event takes the same four steps, whether it comes in a request (post.go)
// or on a socket (publish.go):
//
//   - scan: it is valid.
//   - hub.Admit: the grant allows it, and the rates of its address and grant do. A
//     request is refused for any of these. On a socket, a rate holds an event
//     instead (R649, R2400).
//   - store.Submit: the store takes it, and tells the submitter when it is stored. Only
//     then does a 202 or a pong acknowledge it.
//   - hub.Insert: it enters its summary, the log and its session's buffer.
//
// A command is admitted like an event. Then its claimant is found, its audit copy
// is submitted, and it is forwarded and logged, in that order (dispatch.go).
//
// A socket waits in one way, whatever for: wait holds its input for a reason, and
// wake resumes it (wait.go). Consumers that may be ahead of this node wait for its
// history (catchup.go).
//
// With a history, a socket that a shutdown has closed still takes events, also after its
// OnClose (close.go). The way in therefore asks Peer.Receives, not Peer.Gone.
//
// # Delays and grants
//
// The engine holds routine events back for a subscription's delay, which delay.go
// chooses. Peer.Reply sends what waits first, and Peer.Urgent does not: heartbeats
// use the latter.
//
// Every request has a grant (token.go); revoke.go ends and renews it on open connections.
//
// Thread rule: socket, eventStream and body belong to their loop.
//
// The contract is AEP 0.1; rules are cited as R<n>.
package aepserver
