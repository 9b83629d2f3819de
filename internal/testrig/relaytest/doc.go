// Package relaytest holds black-box test clients, which reach a relay only over
// TCP, with TLS at the addresses given to UseTLS.
//
// It owns:
//
//   - Conn: a raw TCP connection with a strict HTTP/1 response parser. It can
//     send any bytes, use a small receive buffer and reset the connection.
//   - Stream: a client for text/event-stream that keeps blocks in order with
//     their raw text, and tells a clean end from a torn one.
//   - WS: a WebSocket client that can also break every rule of RFC 6455.
//   - Event: a builder of valid AEP envelopes.
//   - ControlTarget: the cooperating target of AEP commands, which claims a
//     session, declares what it accepts, dedupes on (source, id) and repeats
//     its recorded acknowledgement on a retry.
//   - ServeSlowly: a slow link in memory, for a test of a client's timeouts.
//
// It never imports a server package of this module, so that a fault cannot
// hide by being on both sides, and never imports testing: clients return
// errors, tests judge them.
//
// Thread rule: each client is used by one goroutine at a time, ControlTarget
// excepted, which may be used from any goroutine. Reads happen only inside a
// call that reads, so a client that is left alone is a stalled reader. Every
// read has a timeout, and a timeout loses no bytes: the call can be repeated.
//
// Specifications: RFC 9112 (HTTP/1.1), RFC 6455 (WebSocket), the HTML
// standard's section on server-sent events, AEP 0.1.
package relaytest
