// Package echo is a WebSocket echo server built from the relay's own parts:
// engine/netloop for I/O, engine/serve for HTTP and the handshakes, and
// codec/wsframe for frames. Running a conformance suite against it therefore
// tests the relay's WebSocket code.
//
// Every path is a WebSocket. A text or binary message comes back as one frame
// of its kind, in order; no message is sent that is not an echo. It knows no
// protocol above that: no hello, no subscription, no token. It is a tool for
// tests and benchmarks and not for a public address.
//
// Thread rule: the methods of Server may be called by any goroutine; a peer
// belongs to its loop.
//
// Byte ownership: messages are borrowed from the reader for the time of a
// callback and copied once into the frame that goes out.
//
// Invariants:
//
//   - ECHO-1: at most MaxUnsentBytes plus one message is queued for a peer. Beyond
//     that reading pauses until it has read everything.
//   - ECHO-2: the unfinished messages and held input of all peers fit in the
//     budget, max(64 MiB, 16 times the message limit).
//   - ECHO-3: a peer that reads none of its pending output for 90 s is closed.
//     An idle peer may stay silent forever: the server sends no pings, which a
//     test suite would have to answer.
//
// Specification: RFC 6455, and RFC 7692 for permessage-deflate.
package echo
