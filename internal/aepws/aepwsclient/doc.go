// Package aepwsclient subscribes and publishes over the aep-0.1 WebSocket
// binding. It follows a subscription across disconnects and restarts of either
// side, and resends lines of JSON until each is acknowledged.
//
// Follow owns the session, the cursor from which it resumes, the cursor file
// and the acknowledgements. It never prints: events and notices go to a Sink.
// Line makes an event readable. Publish owns the window of events that are not
// acknowledged yet.
//
// Resuming: a connection resumes after the cursor of the last delivered event
// (B51). An event whose number does not exceed the last is a redelivery after a
// late acknowledgement (B58); it is dropped and acknowledged again. If the
// relay does not know the cursor, it may have a new log whose numbers restart,
// and events may then be delivered twice.
//
// Publishing: after a disconnect, unacknowledged events are resent in order
// with the same id, source, type and payload, so the relay deduplicates them
// (B56). Two lines with one id are never in flight together, because a reply
// carries only the id. A best_effort line is sent once and is not acknowledged
// (B55).
//
// Memory is bounded for a message, the inbox (client.InboxBytes plus one
// message), a group of input lines, the window of unacknowledged lines with their
// answers, and a response body.
//
// Thread rule: Follow and Publish call the Sink and callbacks only from the
// caller's goroutine. Their own goroutines exit before they return, except the
// reader of Publish's input, which exits when its pending Read returns.
//
// Invariants:
//
//   - AEPWSCLIENT-1: an event is acknowledged, and its cursor written to the file, only
//     after the Sink was flushed with it.
//   - AEPWSCLIENT-2: the cursor never passes an event that may still come.
//   - AEPWSCLIENT-3: no byte of a message reaches a notice, an error or a line unescaped.
//   - AEPWSCLIENT-4: a line is counted as acknowledged only after its event.acknowledged,
//     and each line is counted once.
//
// B1 to B64 are rules of the aepws contract.
package aepwsclient
