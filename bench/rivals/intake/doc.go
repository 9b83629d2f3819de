// Package intake reads the events of a floor's publishers from their WebSockets.
//
// It owns the reading of a publisher's frames. It never writes to a consumer:
// what it read goes to the floor's [Sink].
//
// Thread rule: [ServePublisher] runs on the goroutine of its connection. A Sink
// is therefore called by any number of goroutines at once.
//
// Invariants:
//
//   - INTAKE-1: the events of one connection reach the sink in their order.
//   - INTAKE-2: a message has at most maxMessageBytes.
//
// Specification: RFC 6455, section 5 (frames); the bench protocol in the
// module's README.md.
package intake
