// Package demo plays simulated agents (package fleet) against a relay
// in real time. Package publish sends the events: over one WebSocket per agent,
// which claims the agent's sessions and receives its commands, or over one HTTP
// connection for all agents.
//
// After a reconnect, events that no pong has confirmed (R309) are resent with
// the same ids, so readers can drop the repeats, and the hello claims the
// agent's sessions again. While the relay accepts nothing the fleet stands
// still; its clock skips forward afterwards.
//
// Thread rule: [Run] starts goroutines and returns when they have stopped
// publishing.
//
// Invariants:
//
//   - DEMO-1: memory is bounded: queueCount events and a few small batches per
//     publisher, and commandCount commands.
//   - DEMO-2: an event is only resent with the same bytes, and the events of an
//     agent stay in order.
//   - DEMO-3: Run returns within endTimeout of the end of its context, whatever
//     the relay does, and at once if nothing is listening.
//
// Specification: the AEP 0.1 relay contract, sections 4, 12 and 14.
package demo
