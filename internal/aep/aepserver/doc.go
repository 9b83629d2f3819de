// Package aepserver serves the Agent Event Protocol (AEP) over HTTP, server-sent events (SSE)
// and WebSocket. It has the routes, and owns the state of each request, stream and socket.
// The server's type is [Surface]: a surface is the set of endpoints for one protocol.
//
// # The problem
//
// Agents publish events, people and programs subscribe to them, and commands travel back to
// the agents. A few event loops serve all these connections, so no handler may block. Yet an
// event may have to wait: for a rate limit, for the disk, or for another node. AEP also has no
// acknowledgement for a single event. A client takes the reply to any later frame as one, so a
// reply that comes too early confirms an event that can still be lost.
//
// # How it works
//
// [New] builds a node from the packages hub (each fleet's state, and access checks), store
// (flow control and storage), control (routing of commands), listing (lists of sessions) and
// otlpintake (OpenTelemetry). A fleet is a tenant, and a grant is what a token may do. The
// parts of AEP without I/O (parsing, filters, capture levels, frames) are in codec/aep.
//
//	POST /events (post.go) --+
//	                         +--> scan --> hub.Admit --> store.Submit --> hub.Insert
//	WebSocket (publish.go) --+                                |               |
//	       ^                                                  |               v
//	       +------------- 202 or pong <----- OnStored <-------+       the engine's log
//	                                                                          |
//	GET /stream (sse.go), WebSocket (subscribe.go) <----- engine/fanout <-----+
//
// Every published event takes the same steps, which begin on its connection's loop:
//
//	parse and validate the event, or refuse it
//	hub.Admit: check the grant's rights, then the rate limits
//		if the grant forbids the event, refuse it
//		if a rate is exceeded, refuse a request (429), but make a socket wait (R649, R2400)
//	Fleet.Stamp: if sessions have owners, write the session's owner into the event
//	store.Submit: wait for the fleet's admission window (its limit on events in progress)
//		with a history, commit the event to the disk or to NATS
//		hub.Insert: add it to its session's summary and buffer, and append it to the log
//		wake the loops, which deliver it to their subscribers
//	OnStored: acknowledge it, with a 202 or with the pong for a later ping
//
// Package store describes Submit. For a subscriber, this package only narrows the client's
// filter to its grant and registers it with engine/fanout, which does the delivery. When the
// engine gives up on a slow consumer, it calls back, and this package closes the connection
// (close.go, sse.go).
//
// # A socket that must wait
//
// Whatever a socket waits for, it does so in one way: wait pauses its input and records the
// reason, and wake resumes it (wait.go). Messages therefore stay in order, and TCP slows the
// sender down. Pings are the exception: their pongs are deferred until the earlier events are
// stored, while later events go on (pong.go).
//
// # Commands
//
// A command is admitted like an event. Then the relay finds the socket that claims its
// session, stores an audit copy, forwards the command and logs it, in that order
// (dispatch.go). claimant.go keeps track of which sessions a socket claims.
//
// # A consumer that comes from another node
//
// It may resume from an event that this node has not applied yet. It then waits until the node
// has caught up with the history (catchup.go).
//
// # Delivery delays
//
// The engine may delay non-urgent events to batch its writes, by as much as the subscription
// allows. delay.go chooses that delay. A Peer (from engine/serve) is the engine's handle for
// one open stream or socket. Peer.Reply first sends the delayed events, and Peer.Urgent does
// not, so heartbeats use Peer.Urgent.
//
// # Tokens that end
//
// Every request has a grant (token.go). revoke.go closes open connections whose token has
// expired or been revoked, and lets a socket replace its token.
//
// # Shutdown
//
// With a history, a socket that a shutdown has closed still accepts events, even after its
// OnClose (close.go), because many publishers never resend. The publishing path therefore
// checks Peer.Receives, not Peer.Gone. A subscriber that reaches its maximum age ends in the
// same way, while the relay keeps running (maxage.go).
//
// # Invariants
//
//   - No 202 or reply acknowledges an event before the store has reported it as stored (R803).
//   - A socket, an eventStream and a body are used only on their loop.
//
// The contract is AEP 0.1; rules are cited as R<n>.
package aepserver
